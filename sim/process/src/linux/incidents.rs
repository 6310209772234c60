//! Notes the calls that fail for a reason outside their program. A program may swallow such an error without a word.

use tribunal_contract::{SortedMap, Time};

use super::Processes;
use super::objects::{Address, Kind};
use crate::{Incident, IncidentKind, Tree};

const OF_FILES: [(i32, &str); 4] =
    [(libc::EIO, "EIO"), (libc::EMFILE, "EMFILE"), (libc::ENOSPC, "ENOSPC"), (libc::EROFS, "EROFS")];
const OF_SOCKETS: [(i32, &str); 4] = [
    (libc::ECONNREFUSED, "ECONNREFUSED"),
    (libc::ECONNRESET, "ECONNRESET"),
    (libc::EPIPE, "EPIPE"),
    (libc::ETIMEDOUT, "ETIMEDOUT"),
];
/// The nanoseconds within which an equal incident is a repetition.
const REPEATS_WITHIN: u64 = 1_000_000_000;
const MOST: usize = 20_000;

#[derive(Clone, Default)]
pub(super) struct Incidents {
    all: Vec<Incident>,
    /// The number of those whose time is certain.
    dated: usize,
    last: SortedMap<(Tree, IncidentKind, String), u64>,
}

impl Processes {
    /// Takes the incidents so far, in the order of their times.
    pub fn take_incidents(&mut self) -> Vec<Incident> {
        std::mem::take(&mut self.incidents.all)
    }

    /// A power loss comes between two turns, while the time is still that of the earlier one.
    pub(super) fn date_power_losses(&mut self) {
        let Incidents { all, dated, .. } = &mut self.incidents;
        let known = std::mem::replace(dated, all.len());
        let losses = all
            .iter_mut()
            .skip(known)
            .filter(|one| matches!(one.kind, IncidentKind::LostBytes(_) | IncidentKind::LostName));
        losses.for_each(|one| one.at = Time(self.now));
    }

    pub(super) fn note_incident(&mut self, tree: Tree, kind: IncidentKind, subject: String) {
        let Incidents { all, last, .. } = &mut self.incidents;
        if all.len() < MOST
            && last.insert((tree, kind, subject.clone()), self.now).is_none_or(|at| at + REPEATS_WITHIN < self.now)
        {
            all.push(Incident { at: Time(self.now), command: self.trees[tree.0].name.clone(), subject, kind });
        }
    }

    /// A call of the current thread fails. Its first argument is a descriptor or a path, or else its second is a path.
    pub(super) fn note_failed_call(
        &mut self,
        call: &'static str,
        [first, second, ..]: [u64; 6],
        error: i32,
    ) -> Option<()> {
        let name = |all: [(i32, &'static str); 4]| all.iter().find(|known| known.0 == error).map(|known| known.1);
        let kind = name(OF_FILES)
            .map(|error| IncidentKind::FileCall(call, error))
            .or(name(OF_SOCKETS).map(|error| IncidentKind::SocketCall(call, error)))?;
        let (tracee, tree) = (self.thread().tracee, self.thread().tree);
        let subject = match kind {
            IncidentKind::SocketCall(..) => self.subject_of(first)?,
            _ if call == "msync" => "a mapped file".to_owned(),
            _ => self.subject_of(first).or_else(|| {
                Some(
                    String::from_utf8_lossy(&[first, second].into_iter().find_map(|at| tracee.read_string(at))?).into(),
                )
            })?,
        };
        self.note_incident(tree, kind, subject);
        Some(())
    }

    /// The file or the peer behind a descriptor of the current thread.
    pub(super) fn subject_of(&mut self, fd: u64) -> Option<String> {
        let id = self.process().descriptors.get(&fd.try_into().ok()?)?.object;
        match &self.objects[id].kind {
            Kind::File { path, .. } => Some(String::from_utf8_lossy(path).into()),
            Kind::Endpoint(endpoint) if let Some(Address::Inet(to)) = endpoint.remote => {
                Some(format!("{}:{}", self.name_of_address(*to.ip()), to.port()))
            }
            _ => None,
        }
    }
}
