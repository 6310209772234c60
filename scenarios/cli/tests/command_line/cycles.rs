//! A cycle of transactions, from the scenario to the page.

use std::fs;

use super::support::{err, out, scratch, tribunal};

#[test]
fn the_report_draws_the_cycle_of_interleaved_transactions() {
    let (folder, name) = (scratch("cycle"), "concurrent-transactions-interleave-their-writes");
    let done = tribunal(&folder, &["run", name, "--seed", "0"]);
    assert_eq!(done.status.code(), Some(0), "{}{}", out(&done), err(&done));
    let page = fs::read_to_string(folder.join("target/tribunal").join(name).join("0x0/report.html")).unwrap();
    let (_, rest) = page.split_once("<svg class=\"cycle\"").expect("a drawing");
    let (svg, _) = rest.split_once("</svg>").expect("its end");
    assert!(svg.contains("transaction of producer 0") && svg.contains("transaction of producer 1"), "{svg}");
    assert!(svg.matches("<tspan>ww</tspan> writes orders/").count() >= 2, "{svg}");
}
