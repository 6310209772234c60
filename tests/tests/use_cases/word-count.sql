-- The counts of a word add up to the number of times that it is in the lines.
CREATE VIEW expected AS
    SELECT word.value, count(*) FROM lines, json_each('["' || replace(lines.value, ' ', '","') || '"]') AS word GROUP BY 1;
CREATE VIEW found AS SELECT key, sum(CAST(value AS INTEGER)) FROM words GROUP BY key;
