// Goal: a new machine is refused if etcd and the node cannot share its memory, but no other is.
// Method: etcd's program is missing, so a machine that passes the check fails with the next one.
import { expect, test } from "vitest";
import { memberFilePath } from "../../cluster/machines/member-file.ts";
import { systemRandom as random } from "../../platform/crypto/random.ts";
import { systemClock as clock } from "../../platform/process/clock.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { systemVolumes as volumes } from "../../platform/volumes/volumes.ts";
import { StopRequest } from "../serve/stop.ts";
import type { BackupCheckParts } from "./backup-checks.ts";
import { superviseMachine } from "./main.ts";
import type { MachineRequest } from "./request.ts";

function diskWith(mebibytes: number): MemoryDisk {
  const disk = new MemoryDisk();
  for (const directory of ["/proc/self", "/cgroup"]) disk.makeDirectory(directory);
  disk.replaceFile("/proc/self/mountinfo", Buffer.from("1 1 0:1 / /cgroup rw - cgroup2 none rw"));
  disk.replaceFile("/cgroup/memory.max", Buffer.from(String(mebibytes << 20)));
  return disk;
}

function start(disk: MemoryDisk, command: MachineRequest["command"]): Promise<number> {
  const environment = {};
  const context = { disk, volumes, random, clock, environment, home: "/home", out() {}, err() {} };
  const options = { announce: "127.0.0.1", etcdProgram: "/missing/etcd" };
  const request = { command, options, redisFlags: undefined, token: undefined, environment };
  const deps = { context, stop: new StopRequest(), parts: {} as BackupCheckParts };
  return superviseMachine(deps, request, "/etcd");
}

const commands = ["init", "join"] as const;

test.for(commands)(
  "cluster %s: too little memory is refused before any change",
  async (command) => {
    const disk = diskWith(512);
    const before = disk.contents();
    await expect(start(disk, command)).rejects.toMatchObject({
      code: "MEMORY_TOO_SMALL",
      detail: expect.stringMatching(/has 512 MiB .* needs 768 MiB/),
    });
    expect([disk.status("/etcd"), disk.contents()]).toEqual([null, before]);
  },
);

test.for(commands)("cluster %s: a limit of 768M, which is 732 MiB, suffices", async (command) => {
  await expect(start(diskWith(732), command)).rejects.toThrow("ETCD_PROGRAM_MISSING");
});

test.for([...commands, "serve", "recover"] as const)(
  "%s: an existing machine starts with little memory",
  async (command) => {
    const disk = diskWith(512);
    disk.makeDirectory("/etcd");
    const file = { etcdId: "0".repeat(32), wrapped: {}, flags: {} };
    disk.replaceFile(memberFilePath("/etcd"), Buffer.from(JSON.stringify({ version: 1, file })));
    await expect(start(disk, command)).rejects.toThrow("ETCD_PROGRAM_MISSING");
  },
);
