//! The error budget: what each failure costs each topic, times how often it occurs.
//!
//! A row of a drill looks for the worst case, so it aims at the weakest partition. A budget needs the mean, so it has runs of its own.
//!
//! | For | Open |
//! |---|---|
//! | the targets that a failure may hit | `targets.rs` |
//! | the producers' rates | `rates.rs` |
//! | one run, and the sends that are unavailable without a failure | `meter.rs` |
//! | the cost of one occurrence, however long it lasts | `cost.rs` |
//! | all runs, and the month of each topic | `month.rs` |
//! | what the result takes for granted | `assumptions.rs` |

mod assumptions;
mod cost;
mod meter;
mod month;
mod rates;
mod targets;

pub(crate) use self::month::of_month;
