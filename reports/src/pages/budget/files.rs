//! An error budget as files: two CSV tables, and its chart.

use std::path::Path;

use super::month::{ErrorBudget, Spread};
use crate::ReportError;
use crate::files::whole_file;
use crate::pages::charts::{Scene, write_pictures};
use crate::text::cells;

const TOPICS_FILE: &str = "topics.csv";
const FAILURES_FILE: &str = "failures.csv";
/// The names of all files of a budget. That of the chart follows from its id.
pub(crate) const BUDGET_FILES: [&str; 3] = [TOPICS_FILE, FAILURES_FILE, "budget.svg"];

const TOPIC_COLUMNS: &str = "topic measured_on objective result budget_used availability availability_least availability_most \
                             unavailable_s unavailable_least_s unavailable_most_s";
const FAILURE_COLUMNS: &str = "topic failure per_month lasts_s share each_s each_least_s each_most_s \
                               unavailable_s unavailable_least_s unavailable_most_s";

impl ErrorBudget {
    /// Writes `topics.csv`, `failures.csv` and `budget.svg` into a folder, which it creates.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn write(&self, folder: &Path) -> Result<(), ReportError> {
        write_pictures(&[self.chart()], &Scene::default(), folder, false)?;
        write_csv(&folder.join(TOPICS_FILE), TOPIC_COLUMNS, self.topic_records())?;
        write_csv(&folder.join(FAILURES_FILE), FAILURE_COLUMNS, self.failure_records())
    }

    fn topic_records(&self) -> Vec<Vec<String>> {
        let mut records = Vec::new();
        for topic in &self.topics {
            let month = topic.month.as_ref();
            let mut record = vec![
                topic.topic.clone(),
                topic.measured_on.clone().unwrap_or_default(),
                number(topic.objective),
                topic.result.text().to_owned(),
                number(month.and_then(|month| month.budget_used)),
            ];
            record.extend(numbers(month.map(|month| month.availability)));
            record.extend(numbers(month.map(|month| month.unavailable_s)));
            records.push(record);
        }
        records
    }

    fn failure_records(&self) -> Vec<Vec<String>> {
        let mut records = Vec::new();
        for topic in &self.topics {
            for cost in topic.month.iter().flat_map(|month| &month.costs) {
                let failure = self.failures.iter().find(|one| one.failure == cost.failure);
                let mut record = vec![
                    topic.topic.clone(),
                    cost.failure.clone(),
                    number(failure.map(|failure| failure.per_month)),
                    number(failure.and_then(|failure| failure.lasts_s)),
                    number(Some(cost.share())),
                ];
                record.extend(numbers(cost.each_s));
                record.extend(numbers(Some(cost.unavailable_s)));
                records.push(record);
            }
        }
        records
    }
}

/// The cell of a number, which is empty without one.
fn number(value: Option<f64>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}

/// The cells of a mean and of the two ends of its range.
fn numbers(spread: Option<Spread>) -> [String; 3] {
    [spread.map(|one| one.mean), spread.map(|one| one.least), spread.map(|one| one.most)].map(number)
}

fn write_csv(path: &Path, columns: &str, records: Vec<Vec<String>>) -> Result<(), ReportError> {
    csv_bytes(columns, records).and_then(|bytes| whole_file::write(path, bytes)).map_err(ReportError::io(path))
}

fn csv_bytes(columns: &str, records: Vec<Vec<String>>) -> std::io::Result<Vec<u8>> {
    let mut out = csv::Writer::from_writer(Vec::new());
    out.write_record(columns.split(' '))?;
    for record in records {
        out.write_record(cells(record))?;
    }
    out.into_inner().map_err(csv::IntoInnerError::into_error)
}
