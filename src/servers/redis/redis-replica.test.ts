// Goal: only a permitted client receives the plaintext stream, the audit log records it, and no
// reply ever corrupts it.
// Method: a Redis server on a node in memory, with connections whose sockets the test controls.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test, vi } from "vitest";
import type { AuditEvent } from "../../audit/event.ts";
import { openTestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { until } from "../../platform/testing/wait.ts";
import type { RedisReplicaMode } from "../../replica/api/redis-replicas-api.ts";
import { commands } from "../../state/commands/table.ts";
import { nodeHost } from "../net/host.ts";
import type { ClientConnection } from "./client-connection.ts";
import type { Transport } from "./connection-api.ts";
import { loginWithCertificate } from "./server/certificate-login.ts";
import { RedisServer } from "./server/server.ts";

function connect(server: RedisServer, given: Partial<Transport> = {}) {
  const socket = { text: "", isClosed: false };
  const close = (): void => {
    socket.isClosed = true;
    connection.gone();
  };
  const connection = server.add({
    address: "127.0.0.1:4000",
    localAddress: "127.0.0.1:6379",
    unix: false,
    fd: -1,
    unsentBytes: 0,
    sentMark: 0,
    pause() {},
    resume() {},
    end: close,
    destroy: close,
    flush() {
      socket.text += connection.writer.take().toString("latin1");
    },
    ...given,
  });
  const send = (line: string): void =>
    connection.receive(Buffer.from(`${line}\r\n`), 0, line.length + 2);
  const ask = async (line: string): Promise<string> => {
    const { length } = socket.text;
    send(line);
    await until(() => socket.text.slice(length).trim() !== "");
    return socket.text.slice(length).trim();
  };
  return { socket, send, ask };
}

async function open(redisReplicas: RedisReplicaMode = "redis-7.0") {
  const { node } = await openTestNode(new MemoryDisk(), { redisReplicas });
  const events: AuditEvent[] = [];
  const audit = { note: (event: AuditEvent) => void events.push(event) };
  const host = nodeHost((error) => expect.unreachable(String(error)));
  const server = new RedisServer({ engine: node.engine, host, commands, settings: {}, audit });
  onTestFinished(() => {
    server.close();
    return node.close();
  });
  const audited = () => events.filter(({ what }) => what.includes("sync"));
  return { server, admin: connect(server), audited };
}

test("redis replica: it is off by default, and CONFIG SET cannot turn it on", async () => {
  const { admin, audited } = await open("off");
  expect(await admin.ask("config set redis-replicas redis-7.0")).toMatch(/^-ERR/);
  const refusal = await admin.ask("psync ? -1");
  expect(refusal).toMatch(/^-ERR \[REDIS_REPLICAS_OFF\].*--redis-replicas.*backup export/);
  expect(refusal.length).toBeLessThan(250);
  expect(await admin.ask("ping")).toBe("+PONG");
  expect(audited()).toMatchObject([{ what: "psync", code: "REDIS_REPLICAS_OFF" }]);
});

test("redis replica: a remote client needs TLS", async () => {
  const { server } = await open();
  const address = "192.0.2.7:4000";
  const refusal = await connect(server, { address }).ask("sync");
  expect(refusal).toMatch(/^-ERR \[REDIS_REPLICA_FORBIDDEN\].*not use TLS/);
  expect(refusal.length).toBeLessThan(250);
  expect(await connect(server, { address, encrypted: true }).ask("sync")).toMatch(/^\$\d+/);
});

test.for([
  ["%R~* +sync", "NOPERM"],
  ["~app:* +psync", "REDIS_REPLICA_FORBIDDEN"],
  ["%W~* +psync", "REDIS_REPLICA_FORBIDDEN"],
  ["+psync (~* +get)", "REDIS_REPLICA_FORBIDDEN"],
])("redis replica: a user with %s is refused, and that is audited", async ([rules, code]) => {
  const { server, admin, audited } = await open();
  await admin.ask(`acl setuser copy on nopass ${rules}`);
  const replica = connect(server);
  await replica.ask("auth copy x");
  expect(await replica.ask("psync ? -1")).toContain(code);
  expect(audited()).toMatchObject([{ what: "psync", user: "copy", code }]);
});

test.for(["setuser copy -psync", "setuser copy resetkeys", "setuser copy off", "deluser copy"])(
  "redis replica: ACL %s disconnects it before the next change",
  async (change) => {
    const { server, admin, audited } = await open();
    await admin.ask("acl setuser copy on nopass %R~* +psync +replconf");
    const { ask, socket } = connect(server);
    await ask("auth copy x");
    expect(await ask("psync ? -1")).toMatch(/^\+FULLRESYNC/);
    await admin.ask("set before 1");
    await until(() => socket.text.includes("before"));
    await admin.ask(`acl ${change}\r\nset after 1`);
    await until(() => socket.isClosed);
    expect(socket.text).not.toContain("after");
    expect(audited()).toMatchObject([
      { what: "psync", user: "copy", from: "127.0.0.1", detail: { resync: "full" } },
      { what: "sync-end", user: "copy", code: "REDIS_REPLICA_FORBIDDEN" },
    ]);
  },
);

test("redis replica: the stream lasts exactly as long as the password of its login", async () => {
  const { server, admin } = await open();
  await admin.ask("acl setuser copy on >leaked >other %R~* +psync");
  const streaming = connect(server);
  const waiting = connect(server);
  for (const { ask } of [streaming, waiting]) await ask("auth copy leaked");
  expect(await streaming.ask("psync ? -1")).toMatch(/^\+FULLRESYNC/);
  await admin.ask("acl setuser copy >new <other");
  await admin.ask("set before 1");
  await until(() => streaming.socket.text.includes("before"));
  await admin.ask("acl setuser copy <leaked\r\nset after 1");
  await until(() => streaming.socket.isClosed);
  expect(streaming.socket.text).not.toContain("after");
  expect(await waiting.ask("psync ? -1")).toContain("its password has been replaced");
});

test("redis replica: a login with a certificate lasts until its user is disabled", async () => {
  const { server, admin } = await open();
  await admin.ask("acl setuser copy on %R~* +psync");
  const { ask, socket } = connect(server);
  const client = [...server.clients.values()].at(-1) as ClientConnection;
  using _ = vi.spyOn(server.settings, "get").mockReturnValueOnce("CN");
  await loginWithCertificate(server, client, () => ({ serialNumber: "01", names: () => ["copy"] }));
  expect(await ask("psync ? -1")).toMatch(/^\+FULLRESYNC/);
  await admin.ask("acl setuser copy off");
  await until(() => socket.isClosed);
});

test("redis replica: its commands get no replies, and a pause does not hold its ACK", async () => {
  const { server, admin } = await open();
  const { ask, send, socket } = connect(server);
  await ask("replconf listening-port 7000 capa eof");
  await ask("psync ? -1");
  await until(() => /\$EOF:(\w{40}).*\1$/s.test(socket.text));
  const { length } = socket.text;
  for (const line of ["client reply on", "reset", "ping", "set own 1", "nonsense"]) send(line);
  server.pause.begin(60_000, false);
  send("replconf ack 0");
  await until(() => server.engine.status().redisReplicas?.replicas[0].behind === 0);
  server.pause.end();
  expect(socket.text).toHaveLength(length);
  const info = await admin.ask("info replication");
  expect(info).toContain("redis_replica0:ip=127.0.0.1,port=7000,state=online,offset=0,behind=0");
  expect(info).toContain("connected_slaves:0");
  expect(await admin.ask("exists own")).toBe(":0");
  expect(await admin.ask("client kill type replica")).toBe(":1");
  expect(await admin.ask("info replication")).toContain("connected_redis_replicas:0");
});
