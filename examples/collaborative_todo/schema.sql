-- The page chooses the id, so it can change a todo that no node has seen yet.
CREATE TABLE todos (
  id       TEXT PRIMARY KEY NOT NULL,
  title    TEXT NOT NULL,
  done     INTEGER NOT NULL DEFAULT 0,
  position TEXT NOT NULL   -- the list is sorted by this text
);
