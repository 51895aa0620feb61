"""The tables. After a change, `python3 models.py > schema.sql` writes them to the file that numax reads."""

from sqlalchemy import CheckConstraint, ForeignKey, UniqueConstraint, create_mock_engine
from sqlalchemy.dialects import sqlite
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column


class Base(DeclarativeBase):
    pass


class Event(Base):
    __tablename__ = "events"
    __table_args__ = (CheckConstraint("seats > 0"), {"sqlite_autoincrement": True})

    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str] = mapped_column(unique=True)
    seats: Mapped[int]


class Booking(Base):
    __tablename__ = "bookings"
    __table_args__ = (UniqueConstraint("event", "guest"),)

    id: Mapped[int] = mapped_column(primary_key=True)
    event: Mapped[int] = mapped_column(ForeignKey("events.id", ondelete="CASCADE"))
    guest: Mapped[str]


class Comment(Base):
    __tablename__ = "comments"
    __table_args__ = {"sqlite_autoincrement": True}  # a table under `merge` and its parent must never reuse an id

    id: Mapped[int] = mapped_column(primary_key=True)
    event: Mapped[int] = mapped_column(ForeignKey("events.id", ondelete="CASCADE"), index=True)
    body: Mapped[str]


if __name__ == "__main__":
    printer = create_mock_engine("sqlite://", lambda ddl, *_: print(f"{str(ddl.compile(dialect=sqlite.dialect())).strip()};"))
    Base.metadata.create_all(printer)
