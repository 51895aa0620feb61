-- The app's own tables. Better Auth's are in policy.toml, and a foreign key cannot refer to those.

CREATE TABLE notes (
  userId TEXT NOT NULL,
  id     TEXT NOT NULL,
  text   TEXT NOT NULL CHECK (text <> ''),
  PRIMARY KEY (userId, id)
);
