//! Compares the output and the dead letters of a user's service with its input. Records are known only by their identities.

mod last_value;

use bytes::Bytes;
use tribunal_contract::{SortedMap, SortedSet};

pub use self::last_value::LastValues;
use crate::ProgramCheck;
use crate::Property::{self, AtLeastOnce, AtMostOnce, DeliveryChecked, FilteredOut, OrderPerKey};

/// The records of one delivery, and the words for it in sentences.
#[derive(Debug, Default)]
pub struct Comparison {
    /// The input topic. `None` for input from a command.
    pub from: Option<String>,
    /// The name of the output.
    pub to: String,
    /// The part of a record that identifies an input, and the part that identifies an output.
    pub matched_by: [String; 2],
    /// The conditions for an input to be passed on, if there are any.
    pub filter: Option<String>,
    inputs: Inputs,
    excluded: Inputs,
    /// The partition and identity of each output, in order.
    outputs: Vec<(i32, Vec<u8>)>,
    dead_letters: Vec<Vec<u8>>,
}

/// Whether an input must arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arrival {
    /// The filter excludes it.
    Forbidden,
    /// The service did not confirm that it had taken it.
    Optional,
    /// The service has taken it.
    Required,
}

type Inputs = SortedMap<Vec<u8>, Identical>;

/// The input records with one identity.
#[derive(Debug, Default)]
struct Identical {
    sent: usize,
    required: usize,
    arrived: usize,
    /// The partition and offset of the last one, and its key.
    place: (i32, i64),
    key: Option<Bytes>,
}

/// The result of a comparison.
#[derive(Debug, Default)]
pub struct Compared {
    /// The result for each checked property.
    pub checks: Vec<ProgramCheck>,
    /// The number of input records that have not arrived.
    pub missing: usize,
    /// The number of surplus arrivals.
    pub duplicates: usize,
    /// The number of inputs that have first arrived behind a later one of their key, whatever the delivery promises.
    pub reordered: usize,
    /// The number of outputs that match no input.
    pub unmatched: usize,
    /// The identities that have arrived too seldom.
    pub absent: Vec<Anomaly>,
    /// The identities that have arrived too often.
    pub repeated: Vec<Anomaly>,
    /// The highest offset of each input partition that has arrived.
    pub last_arrived: SortedMap<i32, i64>,
    /// The identities of single inputs that have arrived exactly once.
    pub arrived_once: SortedSet<Vec<u8>>,
    /// The identity of the first record that was overtaken, and that of the record that overtook it.
    pub overtaken: Option<Overtaking>,
    /// What the comparison could not check.
    pub warning: Option<String>,
    /// The counts, in a line.
    pub summary: String,
}

/// An identity that has arrived too seldom or too often.
#[derive(Debug)]
pub struct Anomaly {
    /// The identity.
    pub id: Vec<u8>,
    /// The partition and offset of its last input record.
    pub place: (i32, i64),
    /// Whether only that record has it.
    pub is_unique: bool,
    /// The number of arrivals that are missing, or too many.
    pub excess: usize,
}

impl Compared {
    /// Whether a property is violated that further output could still fulfil.
    pub fn lacks_output(&self) -> bool {
        self.violated().any(Property::awaits_output)
    }

    /// The violated properties.
    pub fn violated(&self) -> impl Iterator<Item = Property> {
        self.checks.iter().filter(|check| check.violation.is_some()).map(|check| check.property)
    }
}

impl Comparison {
    /// Adds an input record with its partition and offset.
    pub fn input(&mut self, id: Vec<u8>, place: (i32, i64), key: Option<Bytes>, arrival: Arrival) {
        let among = if arrival == Arrival::Forbidden { &mut self.excluded } else { &mut self.inputs };
        let same = among.entry(id).or_default();
        same.sent += 1;
        same.required += usize::from(arrival == Arrival::Required);
        (same.place, same.key) = (place, key);
    }

    /// Adds the next output of a partition, after all inputs. An input from a command has no key, and gets that of its output.
    pub fn output(&mut self, id: Vec<u8>, partition: i32, key: Option<Bytes>) {
        if let Some(same) = self.inputs.get_mut(&id).filter(|_| self.from.is_none()) {
            same.key = key;
        }
        self.outputs.push((partition, id));
    }

    /// Adds a dead letter.
    pub fn dead_letter(&mut self, id: Vec<u8>) {
        self.dead_letters.push(id);
    }

    /// Checks the `promised` properties, and those that every delivery has.
    pub fn finish(mut self, promised: &[Property]) -> Compared {
        let strangers = self.count_arrivals();
        let (from, to) = (self.from.as_deref().unwrap_or("`from_command`"), &self.to);
        let sent: usize = self.inputs.values().map(|same| same.required).sum();
        let excluded: usize = self.excluded.values().map(|same| same.sent).sum();
        let absent = anomalies(&self.inputs, |same| same.required.saturating_sub(same.arrived));
        let repeated = anomalies(&self.inputs, |same| same.arrived.saturating_sub(same.sent));
        let (missing, duplicates, unmatched) = (total(&absent), total(&repeated), strangers.len());
        let (all, filter) = (sent + excluded, self.filter.as_deref().unwrap_or_default());
        // Other records may come from another input. If nothing matches, the check has seen nothing.
        let vacuous = match strangers.first() {
            _ if all == 0 => Some(format!("{from} has no records; add a producer [[workload]] for it")),
            _ if sent == 0 => Some(format!("no record of {from} has {filter}; check `filter` and the workload")),
            Some(id) if missing == sent => Some(format!(
                "no output matches an input: {to} has {} {}; check `match`",
                self.matched_by[1],
                shown(id)
            )),
            _ => None,
        };
        let (plural, unwanted) =
            (if duplicates == 1 { "" } else { "s" }, anomalies(&self.excluded, |same| same.arrived));
        let mut checks = vec![
            ProgramCheck::new(DeliveryChecked, all, vacuous),
            ProgramCheck::new(AtLeastOnce, sent, self.sentence(&absent, &format!("missing of {sent} input records"))),
            ProgramCheck::new(
                AtMostOnce,
                sent,
                self.sentence(&repeated, &format!("duplicate{plural} of {sent} input records")),
            ),
            ProgramCheck::new(FilteredOut, excluded, self.sentence(&unwanted, "records that `filter` excludes")),
        ];
        checks.retain(|check| match check.property {
            DeliveryChecked => true,
            FilteredOut => self.filter.is_some(),
            other => promised.contains(&other),
        });
        let (reordered, overtaken, disorder) = self.disorder();
        let once = self.inputs.iter().filter(|(_, same)| (same.sent, same.arrived) == (1, 1));
        let arrived_once = once.map(|(id, _)| id.clone()).collect();
        checks.extend(promised.contains(&OrderPerKey).then(|| ProgramCheck::new(OrderPerKey, sent, disorder)));
        let mut last_arrived = SortedMap::new();
        for (partition, offset) in self.inputs.values().filter(|same| same.arrived >= same.sent).map(|same| same.place)
        {
            let last = last_arrived.entry(partition).or_insert(offset);
            *last = offset.max(*last);
        }
        let optional: usize = self.inputs.values().map(|same| same.sent - same.required).sum();
        let others = [(excluded, "filtered out"), (optional, "not accepted")]
            .map(|(count, what)| if count > 0 { format!(" {count} {what},") } else { String::new() })
            .concat();
        let (written, dead) = (self.outputs.len(), self.dead_letters.len());
        let summary = format!(
            "delivery {from} → {to}: {} in,{others} {written} out, {dead} dead letters, {missing} missing, {duplicates} duplicates, {unmatched} unmatched",
            all + optional
        );
        let warning = (self.filter.is_some() && all > 0 && excluded == 0).then(|| {
            format!("every record of {from} has {filter}, so `filter` excludes none; check it and the workload")
        });
        Compared {
            checks,
            missing,
            duplicates,
            reordered,
            unmatched,
            absent,
            repeated,
            last_arrived,
            arrived_once,
            overtaken,
            warning,
            summary,
        }
    }

    /// Returns the identities that match no input.
    fn count_arrivals(&mut self) -> Vec<Vec<u8>> {
        let (outputs, mut strangers) = (self.outputs.iter().map(|(_, id)| (id, false)), Vec::new());
        for (id, is_dead) in outputs.chain(self.dead_letters.iter().map(|id| (id, true))) {
            match (self.inputs.get_mut(id), self.excluded.get_mut(id)) {
                (Some(same), _) => same.arrived += 1,
                // A malformed record fails the filter, and may still become a dead letter.
                (None, Some(same)) => same.arrived += usize::from(!is_dead),
                (None, None) => strangers.push(id.clone()),
            }
        }
        strangers
    }

    fn sentence(&self, anomalies: &[Anomaly], what: &str) -> Option<String> {
        let Anomaly { id, place: (partition, offset), .. } = anomalies.iter().min_by_key(|one| one.place.1)?;
        let place =
            self.from.as_ref().map(|from| format!(" from {from}/{partition} offset {offset}")).unwrap_or_default();
        Some(format!(
            "{} has {} {what}, such as {} {}{place}",
            self.to,
            total(anomalies),
            self.matched_by[0],
            shown(id)
        ))
    }

    /// The number of overtaken records, and the first that arrives out of order. Only the first arrival counts, and Kafka orders only
    /// within a partition.
    fn disorder(&self) -> (usize, Option<Overtaking>, Option<String>) {
        let (to, mut seen, mut last) = (&self.to, SortedSet::new(), SortedMap::new());
        let (mut overtaken, mut pair, mut wrong) = (0, None, None);
        for (partition, id) in &self.outputs {
            let Some(Identical { required: 1, key: Some(key), place: (source, offset), .. }) = self.inputs.get(id)
            else {
                continue;
            };
            if !seen.insert(id) {
                continue;
            }
            let newest = last.entry((source, key)).or_insert((partition, offset, id));
            match *newest {
                (other, ..) if other != partition => {
                    let key = shown(key);
                    wrong.get_or_insert_with(|| {
                        format!("the records of key {key} are spread over {to}/{other} and {to}/{partition}")
                    });
                }
                (_, later, first) if later > offset => {
                    overtaken += 1;
                    pair.get_or_insert_with(|| (id.clone(), first.clone()));
                    wrong.get_or_insert_with(|| {
                        format!("{} overtook {} of key {} in {to}/{partition}", shown(first), shown(id), shown(key))
                    });
                }
                _ => *newest = (partition, offset, id),
            }
        }
        let unchecked = match self.from {
            Some(_) => "no input has both a key and a unique identity; give the workload `keys`",
            None => "no output has a key; leave out `order_per_key`",
        };
        (overtaken, pair, wrong.or_else(|| (seen.is_empty() && !self.outputs.is_empty()).then(|| unchecked.to_owned())))
    }
}

type Overtaking = (Vec<u8>, Vec<u8>);

/// The identities with a positive `excess`.
fn anomalies(inputs: &Inputs, excess: fn(&Identical) -> usize) -> Vec<Anomaly> {
    let found = inputs.iter().filter(|(_, same)| excess(same) > 0);
    found
        .map(|(id, same)| Anomaly {
            id: id.clone(),
            place: same.place,
            is_unique: same.sent == 1,
            excess: excess(same),
        })
        .collect()
}

fn total(anomalies: &[Anomaly]) -> usize {
    anomalies.iter().map(|one| one.excess).sum()
}

fn shown(bytes: &[u8]) -> String {
    const LONGEST: usize = 40;
    let more = if bytes.len() > LONGEST { "…" } else { "" };
    format!("{:?}{more}", String::from_utf8_lossy(&bytes[..bytes.len().min(LONGEST)]))
}
