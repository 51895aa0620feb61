"""SQLAlchemy on a real node. `GET /` lists the steps, and `POST /STEP` runs one. Each builds on the ones before it."""

from datetime import datetime
from unittest import TestCase

from sqlalchemy import JSON, ForeignKey, create_engine, func, inspect, select, text, update
from sqlalchemy.dialects.sqlite import insert
from sqlalchemy.exc import IntegrityError, OperationalError, ProgrammingError
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, relationship

engine = create_engine("sqlite+numax://")
check = TestCase()
JOINED = datetime(2030, 1, 2, 3, 4, 5, 6)


class Base(DeclarativeBase):
    pass


class User(Base):
    __tablename__ = "users"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str] = mapped_column(unique=True)
    admin: Mapped[bool] = mapped_column(default=False)
    joined: Mapped[datetime] = mapped_column(server_default=func.now())
    photo: Mapped[bytes | None]
    settings: Mapped[dict | None] = mapped_column(JSON)
    posts: Mapped[list["Post"]] = relationship(cascade="all, delete-orphan")


class Post(Base):
    __tablename__ = "posts"
    id: Mapped[int] = mapped_column(primary_key=True)
    author_id: Mapped[int] = mapped_column(ForeignKey("users.id"))


def names(session):
    return list(session.scalars(select(User.name).order_by(User.id)))


def add(session):
    ada = User(name="ada", admin=True, joined=JOINED, photo=b"\0\xff", settings={"dark": True}, posts=[Post(id=7), Post()])
    session.add_all([ada, User(name="bob")])


def types_and_joins(session):
    ada, post = session.execute(select(User, Post).join(User.posts).order_by(Post.id)).first()
    check.assertEqual((ada.id, post.id, len(ada.posts)), (1, 7, 2))
    check.assertEqual((ada.admin, ada.joined, ada.photo, ada.settings), (True, JOINED, b"\0\xff", {"dark": True}))
    check.assertGreater(session.get(User, 2).joined.year, 2020)


def errors(session):
    for row in (User(name="ada"), Post(author_id=99)):
        session.add(row)
        check.assertRaises(IntegrityError, session.commit)
        session.rollback()
    check.assertRaises(OperationalError, session.execute, text("SELECT * FROM missing"))
    check.assertRaises(ProgrammingError, session.execute, text("DROP TABLE posts"))


def savepoints(session):
    with session.begin_nested():
        session.add(User(name="eve"))
    with check.assertRaises(IntegrityError), session.begin_nested():
        session.add_all([User(name="kim"), User(name="eve")])
    check.assertEqual(names(session), ["ada", "bob", "eve"])
    session.rollback()
    check.assertEqual(names(session), ["ada", "bob"])


def upsert_and_update(session):
    upsert = insert(User).values(name="bob").on_conflict_do_update(["name"], set_={"admin": True})
    check.assertEqual(session.execute(upsert.returning(User.id, User.admin)).all(), [(2, True)])
    check.assertEqual(session.execute(update(User).values(admin=False)).rowcount, 2)


def reflection(_session):
    Base.metadata.create_all(engine)
    inspector = inspect(engine)
    check.assertEqual(inspector.get_table_names(), ["posts", "users"])
    check.assertEqual([column["name"] for column in inspector.get_columns("posts")], ["id", "author_id"])
    check.assertEqual([key["referred_table"] for key in inspector.get_foreign_keys("posts")], ["users"])
    check.assertEqual([rule["column_names"] for rule in inspector.get_unique_constraints("users")], [["name"]])


def delete(session):
    session.delete(session.get(User, 1))
    check.assertEqual((names(session), session.query(Post).count()), (["bob"], 0))


STEPS = {step.__name__: step for step in (add, types_and_joins, errors, savepoints, upsert_and_update, reflection, delete)}


def http(request):
    if request.method == "GET":
        return " ".join(STEPS)
    with Session(engine) as session:
        STEPS[request.route[1]](session)
        session.commit()
    return "ok"
