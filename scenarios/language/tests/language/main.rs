//! Tests of the library: scenarios and plans are read or refused, and plans are generated.

mod catalog;
mod diagnostics;
mod plans;
mod records;
