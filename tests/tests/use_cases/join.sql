-- The results are the inner join of orders and payments, each at least once.
CREATE VIEW expected AS SELECT key, orders.value || ': ' || payments.value FROM orders JOIN payments USING (key);
CREATE VIEW found AS SELECT DISTINCT key, value FROM paid;
