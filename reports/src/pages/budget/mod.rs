//! The error budget of a drill: a month's availability of each topic.
//!
//! | for | open |
//! |---|---|
//! | the sums of a month, and whether they meet an objective | `month.rs` |
//! | the tables and sentences of the terminal and the page | `tables.rs` |
//! | the chart; the CSV and SVG files | `chart.rs`, `files.rs` |

mod chart;
mod files;
mod month;
mod tables;

pub(crate) use files::BUDGET_FILES;
pub use month::{BudgetFailure, ErrorBudget, FailureCost, Month, Spread, Standing, TopicBudget};
pub(crate) use tables::TextTable;
