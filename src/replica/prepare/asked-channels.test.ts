import { expect, test } from "vitest";
import { mayCountSubscribers } from "./asked-channels.ts";

test.each([
  ["return redis.call('get', KEYS[1])", false],
  ["redis.call('del', KEYS[1]); redis.call('publish', KEYS[2], 0); return 1", false],
  ['if n > 0 then\n  rcall("PUBLISH", c, m)\nend', false],
  ["return redis.call('publish', c, m)", true],
  ["local n =\n  redis.call('SPUBLISH', c, m)", true],
  ["table.insert(all, redis.call('publish', c, m))", true],
  ["if redis.call('PUBSUB', 'NUMSUB', c)[2] > 0 then redis.call('publish', c, m) end", true],
])("asked channels: whether %j may use a subscriber count", (source, expected) => {
  expect(mayCountSubscribers(Buffer.from(source))).toBe(expected);
});
