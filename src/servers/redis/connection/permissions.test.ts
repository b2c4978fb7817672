// Goal: a restricted user cannot run forbidden commands or access forbidden keys and channels, in
// whatever way the command arrives. Refusals are noted, and changed rules take effect at once.
import { expect, test } from "vitest";
import { FakeServer } from "../testing/fake.ts";

const ok = "+OK\r\n";
const noKey = "-NOPERM No permissions to access a key\r\n";
const noCommand = (name: string): string =>
  `-NOPERM User ann has no permissions to run the '${name}' command\r\n`;

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** A server with the user "ann" and a client of hers. */
async function serverWith(...rules: string[]) {
  const server = new FakeServer();
  const admin = server.connect();
  const setUser = async (...more: string[]): Promise<string> => {
    admin.call(`acl setuser ann ${more.join(" ")}`);
    await settled();
    server.host.advance(1);
    return admin.call();
  };
  await setUser("on", "nopass", ...rules);
  const ann = server.connect();
  expect(ann.call("auth ann x")).toBe(ok);
  return { server, admin, ann, setUser };
}

test("permissions: reads, writes and commands of the server are checked", async () => {
  const { ann, admin } = await serverWith("~a*", "+@all", "-@dangerous");
  expect(ann.call("get a1")).toBe("$-1\r\n");
  for (const line of ["get b", "set b 1", "mget a b", "watch b", "memory usage b", "touch b"])
    expect(ann.call(line), line).toBe(noKey);
  expect(ann.call("monitor")).toBe(noCommand("monitor"));
  expect(ann.call("config get dir")).toBe(noCommand("config|get"));
  expect(ann.call("flushall")).toBe(noCommand("flushall"));
  expect(admin.call("acl log 1")).toContain("flushall");
});

test("permissions: a transaction is checked when it is queued, and again by EXEC", async () => {
  const { ann, setUser } = await serverWith("~*", "+@all");
  expect(ann.call("multi", "get b", "get a", "select 1")).toContain("+QUEUED");
  await setUser("resetkeys", "~a", "-select");
  const [, first, second, third] = ann.call("exec").split("\r\n");
  expect(first).toMatch(
    /^-NOPERM ACLs rules changed .* no permission to touch the specified keys$/,
  );
  expect(second).toBe("$-1");
  expect(third).toMatch(/^-NOPERM .* no permission to execute the command or subcommand$/);
  const queued = ann.call("multi", "get b", "exec");
  expect(queued).toBe(
    `${ok}${noKey}-EXECABORT Transaction discarded because of previous errors.\r\n`,
  );
});

test("permissions: patterns of SORT need access to all keys", async () => {
  const { ann, setUser } = await serverWith("~a", "+@all");
  const denied = (option: string): string =>
    `-ERR ${option} option of SORT denied due to insufficient ACL permissions.\r\n`;
  expect(ann.call("sort a by w*", "sort_ro a get x*")).toBe(denied("BY") + denied("GET"));
  expect(ann.call("multi", "sort_ro a get b", "exec")).toContain(denied("GET"));
  await setUser("%R~*");
  expect(ann.call("sort_ro a by w* get x*")).toBe("*0\r\n");
});

test("permissions: subscribers of a channel that becomes forbidden are disconnected", async () => {
  const { ann, admin, setUser } = await serverWith("&news*", "+@pubsub");
  expect(ann.call("publish other x")).toContain("-NOPERM");
  expect(ann.call("psubscribe new*")).toContain("-NOPERM");
  expect(ann.call("subscribe news1")).toContain("subscribe");
  await setUser("&more");
  expect(admin.call("publish news1 x")).toBe(":1\r\n");
  await setUser("resetchannels", "&more");
  expect(admin.call("publish news1 x")).toBe(":0\r\n");
  expect(ann.connection.closed).toBe(true);
});

test("permissions: connections of a deleted user can do nothing, and are closed", async () => {
  const { server, ann, admin } = await serverWith("~*", "+@all");
  admin.call("acl deluser ann");
  await settled();
  expect(ann.call("get a")).toContain("-NOPERM");
  server.host.advance(1);
  expect(ann.connection.closed).toBe(true);
  expect(server.connect().call("auth ann x")).toContain("-WRONGPASS");
});

test("permissions: error texts do not quote passwords", async () => {
  const { setUser, admin } = await serverWith();
  for (const rule of ["<secret", "#secret", "!secret"])
    expect(await setUser(rule)).toMatch(/^-ERR Error in ACL SETUSER modifier '\(redacted\)'/);
  admin.call("auth ann secret", "auth nobody secret");
  expect(admin.call("acl log")).not.toContain("secret");
});

test("requirepass: it is the password of the default user until a rule changes it", async () => {
  const { server, admin } = await serverWith();
  admin.call("config set requirepass one");
  await settled();
  const client = server.connect();
  expect(client.call("get a")).toContain("-NOAUTH");
  expect(client.call("auth two")).toContain("-WRONGPASS");
  expect(client.call("auth one", "auth default one")).toBe(ok + ok);
  admin.call("acl setuser default >two");
  await settled();
  expect(client.call("auth one", "auth two")).toBe(ok + ok);
  admin.call("config set requirepass three");
  await settled();
  expect(client.call("auth one", "auth three")).toMatch(/^-WRONGPASS.*\r\n\+OK/);
  admin.call("config set requirepass ''");
  await settled();
  expect(server.connect().call("get a")).toBe("$-1\r\n");
});

test("permissions: EXEC checks the database in which each command will run", async () => {
  const { ann, admin, setUser } = await serverWith("~*", "+@all", "db=0,1");
  expect(ann.call("copy a b db 1 db 2")).toMatch(/^-NOPERM/);
  ann.call("multi", "set a 0", "select 1", "set a 1");
  await setUser("db=0");
  expect(ann.call("exec")).toMatch(/^\*3\r\n\+OK\r\n(-NOPERM .* the database\r\n){2}$/);
  expect(admin.call("select 1", "exists a")).toBe("+OK\r\n:0\r\n");
});
