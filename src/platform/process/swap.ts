/**
 * Determines whether the kernel may write this process's memory, which contains the KEK and values,
 * to a disk in plaintext. A device that cannot be identified counts as unencrypted. See proc(5),
 * and the kernel's documentation of cgroup v2, zram and the device mapper.
 * @module
 */
import { basename } from "node:path";
import type { Disk } from "../../base/ports.ts";
import { memoryLimit, textOf } from "./memory.ts";

type Files = Pick<Disk, "readFile" | "list">;

const devices = "/sys/class/block";
/** No setting of cgroup v1 prevents swapping when the whole machine is short of memory. */
const swapLimits = { cgroup: [], cgroup2: ["memory.swap.max"] };
/** cryptsetup also creates VERITY and INTEGRITY devices, which do not encrypt. */
const encrypting = /^CRYPT-(LUKS\d|PLAIN|LOOPAES|TCRYPT|BITLK)-/;

function namesIn(disk: Files, folder: string): string[] {
  try {
    return disk.list(folder);
  } catch {
    // A container may hide /sys, so the device remains unidentified.
    return [];
  }
}

const property = (disk: Files, device: string, name: string): string =>
  textOf(disk, `${devices}/${device}/${name}`).trim();

function isProtected(disk: Files, device: string): boolean {
  if (/^zram\d+$/.test(device)) {
    // A kernel without writeback for zram has no `backing_dev`.
    const backing = property(disk, device, "backing_dev");
    return backing === "none" || (backing === "" && property(disk, device, "dev") !== "");
  }
  if (encrypting.test(property(disk, device, "dm/uuid"))) return true;
  // For example, a logical volume inside an encrypted partition.
  const below = namesIn(disk, `${devices}/${device}/slaves`);
  return below.length > 0 && below.every((one) => isProtected(disk, one));
}

/** The kernel's name for the device at a path, or with a `MAJOR:MINOR` number. */
function deviceOf(disk: Files, path: string, number?: string): string | undefined {
  return namesIn(disk, devices).find(
    (one) =>
      one === basename(path) ||
      `/dev/mapper/${property(disk, one, "dm/name")}` === path ||
      property(disk, one, "dev") === number,
  );
}

function deviceOfFile(disk: Files, path: string): string | undefined {
  const mount = textOf(disk, "/proc/self/mountinfo")
    .split("\n")
    .map((line) => line.split(" "))
    .filter(([, , , , directory]) => directory === "/" || path.startsWith(`${directory}/`))
    .toSorted((one, other) => one[4].length - other[4].length)
    .at(-1);
  return mount && deviceOf(disk, mount[mount.indexOf("-") + 2], mount[2]);
}

/** Reads only /proc and /sys, so it cannot hang. False on macOS, which encrypts its swap. */
export function maySwapInPlaintext(disk: Files): boolean {
  const areas = textOf(disk, "/proc/swaps").trim().split("\n").slice(1);
  if (areas.length === 0 || memoryLimit(disk, swapLimits) === 0) return false;
  return areas.some((line) => {
    const [path, type] = line.split(/\s+/);
    const device = type === "partition" ? deviceOf(disk, path) : deviceOfFile(disk, path);
    return device === undefined || !isProtected(disk, device);
  });
}
