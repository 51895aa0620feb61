CREATE TABLE sales (seller TEXT, id TEXT, cents INTEGER NOT NULL, PRIMARY KEY (seller, id));
CREATE TABLE closings (seller TEXT PRIMARY KEY, cents INTEGER NOT NULL);
