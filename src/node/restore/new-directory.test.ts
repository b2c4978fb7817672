// Goal: a restore writes neither over existing data nor into another user's directory.
import { expect, test } from "vitest";
import { diskOf } from "../../platform/testing/durability.ts";
import { requireOutsideDatabases, requireVacant } from "./new-directory.ts";

test.for([
  [true, 0o1777, true],
  [true, 0o755, false],
  [false, 0o1777, false],
] as const)(
  "target: only one that another user may have planted is refused (%#)",
  ([isForeign, mode, isRefused]) => {
    const disk = diskOf({ "/tmp/data/": "" });
    const status = disk.status.bind(disk);
    disk.status = (path) => {
      const found = status(path);
      return found && { ...found, ...(path === "/tmp" ? { mode } : isForeign && { isForeign }) };
    };
    const check = () => requireVacant(disk, "/tmp/data");
    if (isRefused) expect(check).toThrow("RESTORE_TARGET_UNSAFE");
    else check();
  },
);

test.for(["/data", "/data/other", "/data/lock", "/data/group-0/other"])(
  "target: it is not vacant if the file %s has content",
  (path) => {
    const disk = diskOf({ [`/space${path}`]: "used" });
    expect(() => requireVacant(disk, "/space/data", (name) => name === "group-0")).toThrow(
      "RESTORE_TARGET_NOT_EMPTY",
    );
  },
);

const places = {
  "/srv/data/lock": "",
  "/srv/data/store/1": "",
  "/srv/store/1": "",
  "/backup/": "",
};

test.for(["/srv/data/dump.rdb", "/srv/data/store/new/copy", "/backup", "/backup/copy"])(
  "target: a path in a data directory or in the backup is refused (%s)",
  (path) => {
    const check = () => requireOutsideDatabases(diskOf(places), path, "/backup");
    expect(check).toThrow("RESTORE_TARGET_UNSAFE");
  },
);

test.for(["/srv/data", "/srv/data-2", "/srv/store/copy", "/backup-2"])(
  "target: a path beside them, or a directory to resume, is accepted (%s)",
  (path) => {
    expect(() => requireOutsideDatabases(diskOf(places), path, "/backup")).not.toThrow();
  },
);
