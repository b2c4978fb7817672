// Goal: the memory limit of a container is found, whichever group of the hierarchy sets it.
// Method: the files of the kernel, as they look on common systems.
import { expect, test } from "vitest";
import { anonymousBytes, memoryBytes, memoryLimit, residentBytes } from "./memory.ts";

const mebibyte = 1 << 20;

function kernel(files: Record<string, string>) {
  return {
    readFile(path: string): Buffer {
      const text = files[path];
      if (text === undefined) throw Object.assign(new Error(path), { code: "ENOENT" });
      return Buffer.from(text);
    },
  };
}

const unified = "30 23 0:26 / /sys/fs/cgroup rw,nosuid - cgroup2 cgroup2 rw,nsdelegate\n";
const memory = "37 36 0:33 ROOT /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n";

test("memory: version 2, a limit of the group itself", () => {
  const files = {
    "/proc/self/mountinfo": unified,
    "/proc/self/cgroup": "0::/\n",
    "/sys/fs/cgroup/memory.max": "536870912\n",
    "/sys/fs/cgroup/memory.high": "max\n",
  };
  expect(memoryLimit(kernel(files))).toBe(512 * mebibyte);
  expect(memoryBytes(kernel(files))).toBe(512 * mebibyte);
});

test("memory: version 2, the lowest limit of all groups above counts", () => {
  const files = {
    "/proc/self/mountinfo": unified,
    "/proc/self/cgroup": "0::/kubepods/pod7/main\n",
    "/sys/fs/cgroup/kubepods/pod7/main/memory.max": "max\n",
    "/sys/fs/cgroup/kubepods/pod7/memory.max": String(300 * mebibyte),
    "/sys/fs/cgroup/kubepods/memory.max": String(800 * mebibyte),
  };
  expect(memoryLimit(kernel(files))).toBe(300 * mebibyte);
});

test("memory: version 1, in a container that sees only its own group", () => {
  const files = {
    "/proc/self/mountinfo": unified + memory.replace("ROOT", "/docker/12ab"),
    "/proc/self/cgroup": "4:cpu:/docker/12ab\n3:memory:/docker/12ab\n0::/\n",
    "/sys/fs/cgroup/memory/memory.limit_in_bytes": String(256 * mebibyte),
  };
  expect(memoryLimit(kernel(files))).toBe(256 * mebibyte);
});

test("memory: version 1, nested groups", () => {
  const files = {
    "/proc/self/mountinfo": memory.replace("ROOT", "/"),
    "/proc/self/cgroup": "3:memory:/a/b\n",
    "/sys/fs/cgroup/memory/a/b/memory.limit_in_bytes": "9223372036854771712\n",
    "/sys/fs/cgroup/memory/a/memory.limit_in_bytes": String(128 * mebibyte),
    "/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
  };
  expect(memoryLimit(kernel(files))).toBe(128 * mebibyte);
});

test("memory: without limits or without the files, the machine's memory counts", () => {
  expect(memoryLimit(kernel({}))).toBe(Number.POSITIVE_INFINITY);
  expect(memoryBytes(kernel({}))).toBeGreaterThan(64 * mebibyte);
});

test("memory: on Linux, the anonymous size omits the program's files", () => {
  const filesBytesMin = process.platform === "linux" ? 1 << 20 : -(1 << 20);
  expect(anonymousBytes()).toBeGreaterThan(1 << 20);
  expect(anonymousBytes()).toBeLessThan(residentBytes() - filesBytesMin);
});
