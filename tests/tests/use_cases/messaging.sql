-- Each order is shipped at least once, unless its article does not exist: then it is a dead letter.
CREATE VIEW expected AS SELECT value, value NOT LIKE '%unicorn' FROM orders;
CREATE VIEW found AS SELECT value, 1 FROM shipped UNION SELECT value, 0 FROM "orders-dlt";
