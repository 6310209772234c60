//! `tribunal` without a command shows where to start.

/// The page. Its exit code is 2, so that a script whose command is missing does not pass.
pub(super) const PAGE: &str = "\
tribunal simulates a Kafka cluster, injects faults, and checks safety and liveness properties.

Start here
  tribunal demo                 lose records under acks=1, then replay, shrink and prevent the loss
  tribunal drill --from FILE    run the standard failures against your cluster's settings
  tribunal run                  run every built-in scenario at its seeds
  tribunal new my-scenario      write a scenario with comments, to edit and run
  tribunal hunt --budget 1m     search generated scenarios for failures
  tribunal check FILE           find the fewest faults that harm your topics
  tribunal serve                start brokers in real time on 127.0.0.1, for any Kafka client

Two choices
  whose brokers                 Tribunal's brokers, or Apache Kafka with --world kafka:4.1.1
  simulated or real time        Kafka and your programs use real time, or simulated time with --deterministic

After a failure
  tribunal replay FOLDER        repeat the run, event for event
  tribunal shrink FOLDER        find the smallest plan that still fails
  tribunal explain NAME         say what a property, bug, fault or exit code means

Look up
  tribunal list                 scenarios, faults, properties, bugs, observations
  tribunal --help               all commands, and the exit codes

Exit code 2: no command was given.
";
