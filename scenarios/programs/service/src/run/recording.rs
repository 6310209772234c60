//! What a recording needs of its run: the faults, and the restarts that let it drop its beginning.

use std::time::Duration;
use std::{fs, io};

use tribunal_contract::Span;
use tribunal_language::{Fault, Shutdown, Target};
use tribunal_world::external::Control;

use super::context::Context;

/// The file of a recording with the faults, which the brokers do not know of. Times are seconds since the Unix epoch.
pub const FAULTS: &str = "faults.json";
/// The time between two looks at the recording.
const PAUSE: Duration = Duration::from_millis(20);

impl Context {
    /// Writes the faults beside the recording, if there is one. A kill leaves the last file whole.
    pub(crate) fn record_faults(&self, run: &Control<'_, '_>) -> io::Result<()> {
        let mut path = None;
        self.cluster.with_recording(&mut |recording| path = Some(recording.folder().join(FAULTS)));
        let Some(path) = path else { return Ok(()) };
        fs::write(path.with_extension("new"), serde_json::to_vec(&run.faults())?)?;
        fs::rename(path.with_extension("new"), path)
    }

    /// If the recording keeps only its end, restarts the brokers for it: one at a time, and only while the cluster is well.
    pub(crate) fn rotate_recording(&self) {
        let (mut rotates, handle) = (false, self.handle.clone());
        self.cluster.with_recording(&mut |recording| rotates = recording.rotates());
        tokio::task::spawn_local(async move {
            while rotates && handle.ask(Context::restart_next).await.is_some() {
                tokio::time::sleep(PAUSE).await;
            }
        });
    }

    fn restart_next(&self, run: &mut Control<'_, '_>) {
        let mut next = None;
        self.cluster.with_recording(&mut |recording| next = recording.next_to_restart());
        let node = self.cluster.brokers().iter().zip(1..).find(|((id, ..), _)| Some(*id) == next).map(|(_, node)| node);
        if let Some(node) = node.filter(|_| run.is_well()) {
            // Clients feel it as they feel a fault, so the report shows it as one. If it is refused, the next look tries again.
            let shutdown = Shutdown { broker: Target::Broker(node) };
            let fault = Fault::new(shutdown).at(run.elapsed()).lasting(Span::from_nanos(PAUSE.as_nanos() as u64));
            let _ = run.inject(fault, "for the next part of the recording");
        }
    }
}
