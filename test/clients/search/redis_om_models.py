"""Redis OM for Python, and the search API of redis-py in both protocols."""

import datetime
import struct
from typing import List, Optional

import redis
from common import URL, WRITES, same
from redis.commands.search import reducers
from redis.commands.search.aggregation import AggregateRequest, Desc
from redis.commands.search.field import GeoField, NumericField, TagField, TextField
from redis.commands.search.index_definition import IndexDefinition
from redis.commands.search.query import GeoFilter, NumericFilter, Query
from redis_om import Coordinates, EmbeddedJsonModel, Field, GeoFilter as Circle, HashModel
from redis_om import JsonModel, KNNExpression, Migrator, VectorFieldOptions

connection = redis.Redis.from_url(URL, decode_responses=True)
VECTOR = VectorFieldOptions.flat(
    VectorFieldOptions.TYPE.FLOAT32, 2, VectorFieldOptions.DISTANCE_METRIC.L2
)


class Customer(HashModel, index=True):
    email: str = Field(index=True)
    age: int = Field(index=True, sortable=True)
    bio: str = Field(index=True, full_text_search=True)
    joined: datetime.datetime = Field(index=True, sortable=True)

    class Meta:
        database = connection


class Address(EmbeddedJsonModel, index=True):
    city: str = Field(index=True)


class Shop(JsonModel, index=True):
    name: str = Field(index=True, sortable=True)
    address: Address
    goods: List[str] = Field(index=True)
    is_open: bool = Field(index=True)
    place: Coordinates = Field(index=True)
    style: List[float] = Field(index=True, vector_options=VECTOR)
    distance: Optional[float] = None

    class Meta:
        database = connection


def day(number):
    return datetime.datetime(2024, 1, number, tzinfo=datetime.timezone.utc)


Migrator(conn=connection).run()
if WRITES:
    Customer(email="ann@example.org", age=30, bio="loves running", joined=day(1)).save()
    Customer(email="bob@example.org", age=44, bio="runs a shop", joined=day(9)).save()
    Customer(email="gone@example.net", age=1, bio="none", joined=day(2)).save()
    Customer.find(Customer.age == 44).update(age=45)
    Customer.find(Customer.age < 18).delete()
    for name, city, goods, is_open, x in [("b", "New York", ["tea", "jam"], True, 1), ("a", "Oslo", ["tea"], False, 5)]:
        place = Coordinates(latitude=x, longitude=x)
        address = Address(city=city)
        Shop(name=name, address=address, goods=goods, is_open=is_open, place=place, style=[x, 0]).save()

for expression, expected in [
    (Customer.email == "ann@example.org", [30]),
    (Customer.email != "ann@example.org", [45]),
    (Customer.email.endswith("org") & ~(Customer.age > 40), [30]),
    (Customer.email.startswith("bob") | (Customer.age << [30, 31]), [45, 30]),
    (Customer.bio % "run", [45, 30]),
    (Customer.joined > day(5), [45]),
]:
    same([each.age for each in Customer.find(expression).sort_by("-age").all()], expected)
same(Customer.find().count(), 2)
same(Customer.find().sort_by("age").page(1, 1)[0].age, 45)
same(Customer.find(Customer.age == 30).values("email").all(), [{"email": "ann@example.org"}])

for expression, expected in [
    (Shop.address.city == "New York", "b"),
    (Shop.goods << ["tea"], "ab"),
    (Shop.goods >> ["jam"], "a"),
    (Shop.is_open == False, "a"),
    (Shop.place == Circle(longitude=1, latitude=1, radius=5, unit="km"), "b"),
]:
    same("".join(each.name for each in Shop.find(expression).sort_by("name").all()), expected)
nearest = KNNExpression(k=1, vector_field=Shop.style, score_field=Shop.distance, reference_vector=struct.pack("<2f", 3.5, 0))
same([(each.name, each.distance) for each in Shop.find(knn=nearest).all()], [("a", 2.25)])

for protocol in [2, 3]:
    client = redis.Redis.from_url(URL, decode_responses=True, protocol=protocol, legacy_responses=False)
    books = client.ft(f"books{protocol}")
    prefix = f"book{protocol}:"
    if WRITES:
        fields = [TextField("title", weight=2, sortable=True), TagField("genre"), GeoField("at")]
        books.create_index(fields, stopwords=["of"], definition=IndexDefinition([prefix], payload_field="note"))
        for n, title in enumerate(["The Lord of Rings", "Rings of Saturn", "Dune"]):
            client.hset(f"{prefix}{n}", mapping={"title": title, "genre": "ab"[n % 2], "year": 1950 + n, "at": f"{n},0", "note": "x"})
        books.alter_schema_add([NumericField("year")])
        books.aliasadd(f"shelf{protocol}")

    def ids(query):
        return "".join(document.id[-1] for document in books.search(query).docs)

    same(ids(Query("ring").sort_by("title")), "10")
    same(ids(Query("rings lord").slop(0).in_order()), "")
    same(ids(Query("*").add_filter(NumericFilter("year", 1951, NumericFilter.INF)).no_content()), "12")
    same(ids(Query("*").add_filter(GeoFilter("at", 2, 0, 5)).limit_ids(f"{prefix}2")), "2")
    found = books.search(Query("dune").with_scores().with_payloads().return_field("title", "t")).docs[0]
    same((found.t, found.payload, found.score > 0), ("Dune", "x", True))
    same(client.ft(f"shelf{protocol}").info()["num_docs"], 3)
    same(sorted(books.tagvals("genre")), ["a", "b"])
    assert "INTERSECT" in books.explain("lord rings")
    grouped = AggregateRequest().group_by("@genre", reducers.avg("@year").alias("y"), reducers.count().alias("n"))
    same(books.aggregate(grouped.sort_by(Desc("@n"))).rows[0], ["genre", "a", "y", "1951", "n", "2"])
    page = books.aggregate(AggregateRequest().load("@title").cursor(count=2, max_idle=30))
    same((len(page.rows), len(books.aggregate(page.cursor).rows)), (2, 1))
    pipeline = books.pipeline()
    pipeline.search(Query("dune"))
    same(len(pipeline.execute()), 1)
    assert books.config_set("TIMEOUT", "700")
    same(books.config_get("TIMEOUT"), {"TIMEOUT": "700"})
