// The Kafka clients that examples import are not installed for the type check.
declare module "*";
