"""The checkpointers and the store of langgraph-checkpoint-redis, and the classes of langchain-redis."""

import asyncio
import operator
from typing import Annotated, TypedDict

from common import DIMENSIONS, URL, WRITES, embed, same
from langchain_core.embeddings import Embeddings
from langchain_core.outputs import Generation
from langchain_redis import RedisCache, RedisChatMessageHistory, RedisSemanticCache
from langchain_redis import RedisVectorStore
from langgraph.checkpoint.redis import RedisSaver
from langgraph.checkpoint.redis.aio import AsyncRedisSaver
from langgraph.checkpoint.redis.shallow import ShallowRedisSaver
from langgraph.graph import START, StateGraph
from langgraph.store.redis import RedisStore
from langgraph.types import Command, interrupt
from redisvl.query.filter import Num, Tag


class Words(Embeddings):
    def embed_documents(self, texts):
        return [embed(text) for text in texts]

    def embed_query(self, text):
        return embed(text)


class State(TypedDict):
    log: Annotated[list, operator.add]


def graph_with(saver):
    graph = StateGraph(State)
    graph.add_node("ask", lambda state: {"log": ["asked"]})
    graph.add_node("wait", lambda state: {"log": [interrupt("why?")]})
    graph.add_edge(START, "ask").add_edge("ask", "wait")
    return graph.compile(checkpointer=saver)


def thread(name):
    return {"configurable": {"thread_id": name}}


def check_saver(saver, name, history):
    saver.setup()
    graph = graph_with(saver)
    if WRITES:
        for each in [name, f"{name}-paused", f"{name}-deleted"]:
            graph.invoke({"log": ["hello"]}, thread(each))
        graph.invoke(Command(resume="because"), thread(name))
        saver.delete_thread(f"{name}-deleted")
    same(graph.get_state(thread(name)).values, {"log": ["hello", "asked", "because"]})
    same(graph.get_state(thread(f"{name}-paused")).next, ("wait",))
    same(graph.get_state(thread(f"{name}-deleted")).values, {})
    same([each.metadata["step"] for each in graph.get_state_history(thread(name))], history)


with RedisSaver.from_conn_string(URL, ttl={"default_ttl": 600, "refresh_on_read": True}) as saver:
    check_saver(saver, "user:1 a-b", [2, 1, 0, -1])
    newest, *older = saver.list(thread("user:1 a-b"))
    same(len(list(saver.list(thread("user:1 a-b"), before=newest.config, limit=2))), 2)
    same(len(list(saver.list(thread("user:1 a-b"), filter={"source": "input"}))), 1)
    if WRITES:
        graph_with(saver).invoke({"log": []}, thread("pruned"))
        saver.prune(["pruned"])
    same(len(list(saver.list(thread("pruned")))), 1)

with ShallowRedisSaver.from_conn_string(URL) as saver:
    check_saver(saver, "shallow", [2])

INDEX = {"dims": DIMENSIONS, "embed": Words(), "fields": ["text"]}
ALICE = ("users", "alice-1", "notes")

with RedisStore.from_conn_string(URL, index=INDEX) as store:
    store.setup()
    if WRITES:
        store.put(ALICE, "k-1", {"text": "old", "kind": "food"})
        store.put(ALICE, "k-1", {"text": "likes green apples", "kind": "food"})
        store.put(ALICE, "k-2", {"text": "plays chess", "kind": "game"}, ttl=600)
        store.put(ALICE, "gone", {"text": "green apples"})
        store.put(("users", "bob"), "k-1", {"text": "green apples too", "kind": "food"})
        store.delete(ALICE, "gone")
    same(store.get(ALICE, "k-1").value["text"], "likes green apples")
    same(store.get(ALICE, "gone"), None)
    same([each.key for each in store.search(ALICE, query="green apples")], ["k-1", "k-2"])
    same(len(store.search(("users",), filter={"kind": "food"})), 2)
    same(len(store.search(())), 3)
    same(sorted(store.list_namespaces(prefix=("users",), max_depth=2)), [ALICE[:2], ("users", "bob")])
    same(store.list_namespaces(suffix=("notes",)), [ALICE])


async def check_async():
    async with AsyncRedisSaver.from_conn_string(URL) as saver:
        graph = graph_with(saver)
        if WRITES:
            await graph.ainvoke({"log": []}, thread("async"))
        same(len([each async for each in graph.aget_state_history(thread("async"))]), 3)


asyncio.run(check_async())

for storage in ["hash", "json"]:
    schema = [{"name": "kind", "type": "tag"}, {"name": "year", "type": "numeric"}]
    name = f"texts-{storage}"
    texts = RedisVectorStore(
        Words(), index_name=name, redis_url=URL, storage_type=storage, metadata_schema=schema
    )
    if WRITES:
        ids = texts.add_texts(
            ["red fox", "red hen", "blue whale", "red"],
            [{"kind": kind, "year": 2000 + n} for n, kind in enumerate(["wild", "farm", "wild", "x"])],
            ids=["1", "2", "3", "4"],
        )
        texts.delete(["4"])
    same(texts.similarity_search("red fox", k=1)[0].metadata["kind"], "wild")
    found = texts.similarity_search("red", k=5, filter=(Tag("kind") == "wild") & (Num("year") > 2000))
    same([each.page_content for each in found], ["blue whale"])
    same(len(texts.similarity_search("red fox", k=5, distance_threshold=0.6)), 2)
    same(round(texts.similarity_search_with_score("red hen", k=1)[0][1], 5), 0)
    same(len(texts.max_marginal_relevance_search("red", k=2, fetch_k=3)), 2)
    same(texts.get_by_ids(["2"])[0].page_content, "red hen")
    again = RedisVectorStore.from_existing_index(name, Words(), redis_url=URL)
    same(len(again.similarity_search("red", k=9)), 3)

# This class cannot parse the RESP3 reply of FT.INFO, in which the definition is a map.
history = RedisChatMessageHistory("session-1", redis_url=f"{URL}?protocol=2")
if WRITES:
    history.add_user_message("forgotten")
    history.clear()
    history.add_user_message("Are dogs running?")
    history.add_ai_message("No.")
same([each.content for each in history.messages], ["Are dogs running?", "No."])
same((len(history), len(history.search_messages("dog"))), (2, 1))

for cache in [RedisCache(URL), RedisSemanticCache(Words(), URL, distance_threshold=0.2)]:
    if WRITES:
        cache.update("capital of France", "model", [Generation(text="Paris")])
    same(cache.lookup("capital of France", "model")[0].text, "Paris")
    same(cache.lookup("something else entirely", "model"), None)
