-- Times are ISO 8601 texts in UTC.

CREATE TABLE users (
  id               TEXT NOT NULL PRIMARY KEY,
  username         TEXT NOT NULL CHECK (username <> ''),
  email            TEXT NOT NULL UNIQUE CHECK (instr(email, '@') > 1),
  password         TEXT NOT NULL,
  password_version TEXT NOT NULL DEFAULT '',
  bio              TEXT,
  image            TEXT
);
CREATE INDEX users_by_name ON users (username);
-- On numax, `lower` converts all of Unicode.
CREATE UNIQUE INDEX users_unique_username ON users (lower(username));

CREATE TABLE follows (
  follower TEXT NOT NULL REFERENCES users ON DELETE CASCADE,
  followed TEXT NOT NULL REFERENCES users ON DELETE CASCADE,
  PRIMARY KEY (follower, followed)
) WITHOUT ROWID;

-- The body comes last, so that a list does not read it.
CREATE TABLE articles (
  id          TEXT NOT NULL PRIMARY KEY,
  author      TEXT NOT NULL REFERENCES users,
  slug        TEXT NOT NULL UNIQUE CHECK (slug NOT IN ('', 'feed')),
  created     TEXT NOT NULL,
  updated     TEXT NOT NULL,
  title       TEXT NOT NULL CHECK (title <> ''),
  description TEXT NOT NULL,
  body        TEXT NOT NULL
);
CREATE INDEX articles_by_time ON articles (created, slug);
CREATE INDEX articles_by_author ON articles (author, created, slug);

CREATE TABLE tags (
  article TEXT NOT NULL REFERENCES articles ON DELETE CASCADE,
  tag     TEXT NOT NULL CHECK (tag <> ''),
  PRIMARY KEY (article, tag)
) WITHOUT ROWID;
CREATE INDEX tags_by_name ON tags (tag);

CREATE TABLE favorites (
  article TEXT NOT NULL REFERENCES articles ON DELETE CASCADE,
  fan     TEXT NOT NULL REFERENCES users ON DELETE CASCADE,
  PRIMARY KEY (article, fan)
) WITHOUT ROWID;
CREATE INDEX favorites_by_fan ON favorites (fan);

CREATE TABLE comments (
  id      INTEGER PRIMARY KEY,
  article TEXT NOT NULL REFERENCES articles ON DELETE CASCADE,
  author  TEXT NOT NULL REFERENCES users ON DELETE CASCADE,
  created TEXT NOT NULL,
  request TEXT,   -- the Idempotency-Key
  body    TEXT NOT NULL CHECK (body <> '')
);
CREATE INDEX comments_by_article ON comments (article, created);
