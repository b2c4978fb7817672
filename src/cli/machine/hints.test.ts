// Goal: the commands in a machine's errors can be run as they are, and contain no password.
import { expect, test } from "vitest";
import { type ErrorCode, StrongroomError } from "../../base/errors.ts";
import { decodeError, encodeError } from "../../servers/peers/errors.ts";
import { recoverCommand, withCommands } from "./hints.ts";
import type { Host } from "./host.ts";
import { fallbackOf } from "./recover.ts";

function machine(request: object, file: object = {}): Host {
  const members = { address: "c:1", voters: ["a:1", "c:1"], learners: ["b:1"] };
  return {
    request: { options: {}, environment: {}, ...request },
    file: { state: "member", nodes: { "c:1": "node-c" }, ...members, ...file },
    own: { flags: { announce: "c", peerPort: "1" }, settings: { "data-dir": "rooms" } },
    etcdDir: "rooms-etcd",
  } as unknown as Host;
}

const commandsIn = (code: ErrorCode, host: Host): string[] => {
  const text = (withCommands(host, new StrongroomError(code)) as StrongroomError).explain();
  return [...text.matchAll(/`strongroom (.*?)`/g)].map(([, line]) => line);
};

test("hints: the settings are repeated, quoted for the shell, and without passwords", () => {
  const options = {
    kek: ["file:/a", "file:/b's"],
    requirepass: "secret",
    bind: ["*"],
    backup: "s3://id:secret@bucket",
  };
  const redisFlags = [
    { name: "save", words: ["60", "1"] },
    { name: "user", words: ["app", ">secret"] },
  ];
  const line = recoverCommand(machine({ options, redisFlags }));
  expect(line).toMatch(/^`strongroom cluster recover --lost a:1,b:1 --yes /);
  expect(line).toContain("--kek file:/a --kek 'file:/b'\\''s'");
  expect(line).toContain("--bind '*'");
  expect(line).toMatch(/--requirepass "\$\{YOUR_REQUIREPASS:\?\}" /);
  expect(line).toMatch(/--save 60 1 --user \$\{YOUR_USER:\?\}`$/);
  expect(line).not.toContain("secret");
});

test("hints: the service of the Debian package is run through its task", () => {
  const options = { config: "/etc/strongroom/strongroom.conf" };
  expect(recoverCommand(machine({ options, environment: { INVOCATION_ID: "1" } }))).toBe(
    "`sudo strongroom-task cluster recover --lost a:1,b:1 --yes`",
  );
});

test("hints: an unfinished recovery is repeated with the flags that it has needed", () => {
  const file = { state: "renew", voters: ["c:1"], learners: [], lost: "a,b" };
  const host = machine({ options: { ignoreBackup: true, config: "my.conf" } }, file);
  expect(commandsIn("RECOVERY_LATER_ENTRIES", host)).toEqual([
    "cluster recover --lost a,b --yes --ignore-backup --from node-c --config my.conf",
  ]);
});

test("hints: a newer backup can be restored or discarded", () => {
  expect(commandsIn("RECOVERY_BACKUP_AHEAD", machine({ options: { dataDir: "rooms" } }))).toEqual([
    "backup restore --data-dir rooms",
    "cluster init --announce c --peer-port 1 --data-dir rooms",
    "cluster recover --lost a:1,b:1 --yes --ignore-backup --data-dir rooms",
  ]);
});

test("hints: the restore names the timeline that another node has found", () => {
  const found = new StrongroomError("RECOVERY_BACKUP_AHEAD", "", { facts: { timeline: "ab12" } });
  const error = withCommands(machine({ options: {} }), decodeError(encodeError(found)));
  expect((error as StrongroomError).explain()).toContain("--timeline ab12");
});

test("hints: an interrupted recovery is repeated only on the survivor that it has chosen", () => {
  const file = { state: "salvage", voters: ["a:1", "b:1", "c:1", "d:1", "e:1"], learners: [] };
  const host = machine({ options: { lost: "a,b,d" } }, file);
  expect(commandsIn("RECOVERY_NOT_LOST", host)).toContain("cluster recover --lost a,b,d --yes");
});

test.for(["member", "salvage"])(
  "hints: a failed recovery names the other survivor (%s)",
  (state) => {
    const file = { state, voters: ["a:1", "b:1", "c:1", "d:1", "e:1"], learners: [] };
    const explained = (code: ErrorCode, lost: string): string => {
      const host = machine({ options: { lost } }, file);
      host.fallback = fallbackOf(host.file, lost);
      return (withCommands(host, new StrongroomError(code)) as StrongroomError).explain();
    };
    for (const code of ["RECOVERY_LATER_ENTRIES", "RECOVERY_NO_DATA", "STORE_FOREIGN"] as const) {
      expect(explained(code, "a,b,d")).toMatch(/on e:1, .* --lost a:1,b:1,d:1,c:1; otherwise, \w/);
      expect(explained(code, "a,b,d,e")).not.toContain("has also survived");
    }
    for (const code of ["RECOVERY_OTHER_SURVIVOR", "RECOVERY_STILL_WRITING"] as const)
      expect(explained(code, "a,b,d")).not.toContain("has also survived");
  },
);
