// Goal: a key that MIGRATE moves is never lost, whatever other clients and the target do meanwhile.
// Method: a target in memory, which lets other clients write between RESTORE and its reply.
import { setImmediate as turn } from "node:timers/promises";
import { expect, test } from "vitest";
import { ReplyReader } from "../../../../resp/replies.ts";
import type { Peer } from "../../host.ts";
import { FakeServer } from "../../testing/fake.ts";

type Answer = (name: string, key: string) => string | null;

/** Null as an answer ends the connection. */
class FakeTarget implements Peer {
  readonly received: string[] = [];
  /** Payloads by key. */
  readonly data = new Map<string, Buffer>();
  private readonly requests = new ReplyReader();
  private readonly answer: Answer;
  private replies: (Buffer | null)[] = [];

  constructor(answer: Answer = () => "+OK") {
    this.answer = answer;
  }
  async write(bytes: Uint8Array): Promise<void> {
    this.requests.feed(Buffer.from(bytes));
    for (let words = this.requests.take(); words !== undefined; words = this.requests.take()) {
      const [name, key, , payload] = words as Buffer[];
      this.received.push(`${name} ${key}`);
      const text = this.answer(String(name), String(key));
      if (text?.startsWith("+") && payload !== undefined) this.data.set(String(key), payload);
      if (text?.startsWith("+") && String(name) === "DEL") this.data.delete(String(key));
      this.replies.push(text === null ? null : Buffer.from(`${text}\r\n`));
    }
  }
  async read(): Promise<Buffer | null> {
    return this.replies.shift() ?? null;
  }
  close(): void {}
}

function setUp(answer?: Answer) {
  const server = new FakeServer();
  const target = new FakeTarget(answer);
  server.host.connect = async () => target;
  const mover = server.connect();
  const other = server.connect();
  const migrate = async (line: string): Promise<string> => {
    mover.send(line);
    for (let n = 0; n < 50; n++) {
      await turn();
      mover.settle();
    }
    return mover.transport.sent();
  };
  return { server, target, other, migrate };
}

test("migrate: a key is deleted here after the target has it", async () => {
  const { target, other, migrate } = setUp();
  other.call("set a 1", "rpush b x y");
  expect(await migrate("migrate host 1 '' 3 100 auth pw keys a b c a")).toBe("+OK\r\n");
  expect(target.received).toEqual(["AUTH pw", "SELECT 3", "RESTORE a", "RESTORE b"]);
  expect(other.call("exists a b")).toBe(":0\r\n");
  expect(await migrate("migrate host 1 a 3 100")).toBe("+NOKEY\r\n");
});

test("migrate: a write that comes between RESTORE and DEL is moved, too", async () => {
  let writes = 0;
  const { server, target, other, migrate } = setUp((name) => {
    if (name === "RESTORE" && writes++ < 3) other.send("incr a");
    return "+OK";
  });
  other.call("set a 1");
  expect(await migrate("migrate host 1 a 0 100")).toBe("+OK\r\n");
  // The first INCR came in time. The others waited for the end of MIGRATE.
  expect(target.received.filter((words) => words === "RESTORE a")).toHaveLength(2);
  other.settle();
  expect(other.transport.sent()).toBe(":2\r\n:1\r\n");
  expect(target.data.get("a")?.subarray(0, 3).toString("hex")).toBe("00c002");
  expect(server.redis.pause.active).toBe(false);
});

test("migrate: a key that is deleted meanwhile does not stay on the target", async () => {
  const { target, other, migrate } = setUp((name) => {
    if (name === "RESTORE") other.send("del a");
    return "+OK";
  });
  other.call("set a 1");
  expect(await migrate("migrate host 1 a 0 100")).toBe("+OK\r\n");
  expect(target.received).toEqual(["SELECT 0", "RESTORE a", "DEL a"]);
  expect(target.data.size).toBe(0);
});

test("migrate: keys that the target refuses, and all keys of COPY, stay", async () => {
  const refuse = setUp((name, key) => (name === "RESTORE" && key === "a" ? "-BUSYKEY x" : "+OK"));
  refuse.other.call("mset a 1 b 2");
  expect(await refuse.migrate("migrate host 1 '' 0 100 keys a b")).toBe(
    "-ERR Target instance replied with error: BUSYKEY x\r\n",
  );
  expect(refuse.other.call("exists a", "exists b")).toBe(":1\r\n:0\r\n");
  const copy = setUp();
  copy.other.call("set a 1");
  expect(await copy.migrate("migrate host 1 a 0 100 copy replace")).toBe("+OK\r\n");
  expect(copy.other.call("exists a")).toBe(":1\r\n");
});

test("migrate: a key stays if the connection breaks before the target confirms it", async () => {
  const { other, migrate } = setUp((name) => (name === "RESTORE" ? null : "+OK"));
  other.call("set a 1");
  expect(await migrate("migrate host 1 a 0 100")).toBe(
    "-IOERR error or timeout reading to target instance\r\n",
  );
  expect(other.call("get a")).toBe("$1\r\n1\r\n");
});

test("migrate: MONITOR shows no password", async () => {
  const { other, migrate } = setUp();
  other.call("monitor");
  await migrate("migrate host 1 a 0 100 copy auth secret1");
  await migrate("migrate host 1 a 0 100 auth2 name secret1");
  const shown = other.transport.sent();
  expect(shown).toContain('"copy" "auth" "(redacted)"');
  expect(shown).toContain('"auth2" "(redacted)" "(redacted)"');
});

test("migrate: an endless reply cannot fill the memory", async () => {
  const { target, other, migrate } = setUp();
  let chunks = 0;
  target.read = async () => (++chunks > 200 ? null : Buffer.from("*9\r\n".repeat(1024)));
  other.call("set a 1");
  expect(await migrate("migrate host 1 a 0 100")).toMatch(/^-IOERR/);
  expect(chunks).toBeLessThan(20);
  expect(other.call("exists a")).toBe(":1\r\n");
});
