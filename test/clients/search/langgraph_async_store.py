"""The AsyncRedisStore of langgraph-checkpoint-redis.

Its constructor passes an asynchronous client to RedisVL's SearchIndex, which RedisVL rejects since
0.28, before any connection is made. So this script uses RedisVL 0.27.
"""

import asyncio
import sys

sys.path.insert(0, f"{sys.argv[3]}/old-redisvl")

from common import DIMENSIONS, URL, WRITES, embed, same
from langgraph.store.redis.aio import AsyncRedisStore

INDEX = {"dims": DIMENSIONS, "embed": lambda texts: [embed(t) for t in texts], "fields": ["text"]}
PREFIXES = {"store_prefix": "astore", "vector_prefix": "astore_vectors"}
ALICE = ("users", "alice-1", "notes")


async def check():
    async with AsyncRedisStore.from_conn_string(URL, index=INDEX, **PREFIXES) as store:
        await store.setup()
        if WRITES:
            await store.aput(ALICE, "k-1", {"text": "old", "kind": "food"})
            await store.aput(ALICE, "k-1", {"text": "likes green apples", "kind": "food"})
            await store.aput(ALICE, "k-2", {"text": "plays chess", "kind": "game"}, ttl=600)
            await store.aput(ALICE, "gone", {"text": "green apples"})
            await store.aput(("users", "bob"), "k-1", {"text": "green apples too", "kind": "food"})
            await store.adelete(ALICE, "gone")
        same((await store.aget(ALICE, "k-1")).value["text"], "likes green apples")
        same(await store.aget(ALICE, "gone"), None)
        same([each.key for each in await store.asearch(ALICE, query="green apples")], ["k-1", "k-2"])
        same(len(await store.asearch(("users",), filter={"kind": "food"})), 2)
        same(await store.alist_namespaces(suffix=("notes",)), [ALICE])


asyncio.run(check())
