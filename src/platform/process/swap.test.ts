// Goal: swap is reported unless the cgroup forbids it, or every area is encrypted or in memory.
// Method: fake /proc and /sys files.
import { dirname } from "node:path";
import { expect, test } from "vitest";
import { MemoryDisk } from "../testing/memory-disk.ts";
import { maySwapInPlaintext } from "./swap.ts";

const mounts = [
  "1 0 8:1 / / rw - ext4 /dev/sda1 rw",
  "2 1 254:1 / /safe rw shared:1 - ext4 /dev/root rw",
  "3 2 8:1 / /safe/plain rw - ext4 /dev/sda1 rw",
  "4 1 0:31 / /btrfs rw - btrfs /dev/mapper/vault rw",
  "5 1 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw",
];
const devices = {
  "sda1/dev": "8:1",
  "dm-0/dm/uuid": "CRYPT-LUKS2-5f1c-vault",
  "dm-0/dm/name": "vault",
  "dm-0/slaves/sda1": "",
  "dm-1/dev": "254:1",
  "dm-1/dm/uuid": "LVM-a",
  "dm-1/slaves/dm-0": "",
  "dm-2/slaves/dm-0": "",
  "dm-2/slaves/sda1": "",
  "dm-3/dm/uuid": "CRYPT-INTEGRITY-swap",
  "zram0/backing_dev": "none",
  "zram1/backing_dev": "/dev/sda1",
  "zram2/dev": "252:2",
};

function maySwap(areas: readonly string[], limits: Record<string, string> = {}): boolean {
  const disk = new MemoryDisk();
  const write = (path: string, ...lines: string[]): void => {
    disk.makeDirectory(dirname(path));
    disk.replaceFile(path, Buffer.from(`${lines.join("\n")}\n`));
  };
  const row = (path: string) =>
    `${path}   ${path.startsWith("/dev/") ? "partition" : "file"}\t8\t0\t-2`;
  write("/proc/swaps", "Filename\tType\tSize\tUsed\tPriority", ...areas.map(row));
  write("/proc/self/mountinfo", ...mounts);
  write("/proc/self/cgroup", "0::/slice/node");
  for (const [name, text] of Object.entries(devices)) write(`/sys/class/block/${name}`, text);
  for (const [group, text] of Object.entries(limits))
    write(`/sys/fs/cgroup/${group}/memory.swap.max`, text);
  return maySwapInPlaintext(disk);
}

test("swap: only dm-crypt, and zram without a backing device, are safe", () => {
  const safe = [
    "/dev/dm-0",
    "/dev/dm-1",
    "/dev/mapper/vault",
    "/dev/zram0",
    "/dev/zram2",
    "/safe/swap",
    "/btrfs/swap",
  ];
  const unsafe = [
    "/dev/sda1",
    "/dev/dm-2",
    "/dev/dm-3",
    "/dev/zram1",
    "/dev/unknown",
    "/swap",
    "/safer",
    "/safe/plain/swap",
  ];
  expect([...safe, ...unsafe].filter((area) => maySwap([area]))).toEqual(unsafe);
  expect(maySwap([...safe, "/swap"])).toBe(true);
  expect(maySwap([])).toBe(false);
  expect(maySwapInPlaintext(new MemoryDisk())).toBe(false);
});

test("swap: a limit of 0 in the node's cgroup or a parent prevents it", () => {
  expect(maySwap(["/swap"], { "slice/node": "0", slice: "max" })).toBe(false);
  expect(maySwap(["/swap"], { "slice/node": "max", slice: "0" })).toBe(false);
  expect(maySwap(["/swap"], { "slice/node": "4096", "slice/other": "0" })).toBe(true);
});
