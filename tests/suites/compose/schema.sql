CREATE TABLE drafts (value text PRIMARY KEY);
