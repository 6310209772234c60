//! `tribunal` without a command shows where to start.

/// It is also the page of `-h`. Without that the exit code is 2, so that a script whose command is missing does not pass.
pub(super) const PAGE: &str = "\
tribunal simulates a Kafka cluster, injects faults, and checks safety and liveness properties.

Start here
  tribunal demo                 lose records under acks=1, then replay, shrink and prevent the loss
  tribunal new my-scenario      write a scenario with comments, to edit and run
  tribunal run FILE             run a scenario at its seeds; with --world kafka:4.1.1 on Apache Kafka
  tribunal drill --from FILE    run the standard failures against your cluster's settings
  tribunal check FILE           find the fewest faults that harm your topics

Test your own code
  tribunal hunt --deterministic -- pytest    search for faults that make your tests fail
  tribunal hunt FILE                         search for faults that break the service in a scenario
  tribunal serve                             start brokers on 127.0.0.1, for any Kafka client

After a failure
  tribunal replay FOLDER        repeat the run, event for event
  tribunal shrink FOLDER        find the smallest plan that still fails
  tribunal explain NAME         say what a property, bug, fault or exit code means

Look up
  tribunal list                 scenarios, faults, properties, bugs, observations
  tribunal --help               all commands, and the exit codes
";
