//! Single faults that hold up one change while something else happens to its app. Dense trials draw such pairs only by chance.

use tribunal_language::{App, PlaceCall, PlaceEvent};
use tribunal_service::run::places::SeenPlace;

use super::profile::{BUSY, Profile};
use crate::fault::{AtPlace, Fault};

/// The time for which the change is held up. The input ends within it, because a later record could repair the result.
const HELD_MS: u64 = 4_000;
/// The time into that at which the app is killed. Its other tasks have ended by then.
const UNTIL_KILL_MS: u64 = 1_500;
const RANK: u32 = 12;
pub(crate) const OVERTAKEN_CALL: &str = "overtaken call";

impl Profile<'_> {
    pub(crate) fn races(&self) -> Vec<Fault> {
        let mut all = Vec::new();
        for app in self.own_apps().filter(|app| self.can_feed && !self.is_downstream(app)) {
            for seen in self.repeated_changes(app) {
                if self.is_client(app) {
                    all.push(self.kill_during_change(app, seen));
                } else if self.is_worker(app) && app.instances == 1 {
                    all.push(self.overtaken_change(app, seen));
                }
            }
        }
        all
    }

    /// The sends with which an app changes another one, and that further input brings about again.
    fn repeated_changes(&self, app: &App) -> impl Iterator<Item = &SeenPlace> {
        let is_change = |seen: &&SeenPlace| {
            seen.place.call == PlaceCall::Send && seen.place.is_lasting && self.app(&seen.place.to).is_some()
        };
        self.places(app).iter().filter(is_change).filter(|seen| seen.count > 1)
    }

    fn held(&self, app: &App, seen: &SeenPlace, event: PlaceEvent) -> Fault {
        let at =
            AtPlace { app: app.name.clone(), seen: seen.clone(), event, applied: false, nth: 1, length_ms: HELD_MS };
        self.fault_at(app, at)
    }

    /// Another task of the app may commit past the record whose change never arrives.
    fn kill_during_change(&self, app: &App, seen: &SeenPlace) -> Fault {
        let late = Fault { input: self.burst(0, BUSY / 2), ..self.held(app, seen, PlaceEvent::Delay) };
        self.stop(app, ("kill during a late call", RANK), false, 1).during(&late, UNTIL_KILL_MS)
    }

    /// The other instance may write a newer state, which the paused one then overwrites.
    fn overtaken_change(&self, app: &App, seen: &SeenPlace) -> Fault {
        let instance =
            Fault { input: self.input(0, BUSY / 2, 3, 200), ..self.extra_instance(app, 2 * HELD_MS / 1_000) };
        let paused = Fault { kind: OVERTAKEN_CALL, rank: RANK, ..self.held(app, seen, PlaceEvent::Pause) };
        paused.during(&instance, 0)
    }
}
