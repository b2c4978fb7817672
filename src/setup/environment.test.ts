// Goal: a misspelt variable stops the start, and no variable that others set does.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { checkEnvironment } from "./environment.ts";
import { resolveSettings } from "./resolve.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

test("environment: an unknown variable is refused, with the nearest name and not its value", () => {
  for (const [name, nearest] of [
    ["STRONGROOM_PROT", "STRONGROOM_PORT"],
    ["STRONGROOM_REQUIRE_PASS", "STRONGROOM_REQUIREPASS"],
    ["STRONGROOM_DATADIR", "STRONGROOM_DATA_DIR"],
    ["STRONGROOM_TLS_PORTS", "STRONGROOM_TLS_PORT"],
  ] as const) {
    const check = () => checkEnvironment({ [name]: "hunter2" }, []);
    expect(check).toThrow(`[CONFIG_INVALID] ${name}: unknown variable; did you mean ${nearest}?`);
  }
  const keks = ["file:/a", "env:STRONGROOM_MASTER_KEY"];
  checkEnvironment({ STRONGROOM_MASTER_KEY: "00", STRONGROOM_CONFIG: "c", PATH: "/bin" }, keks);
});

test("environment: the variables of a Kubernetes Service are ignored", () => {
  const environment: Record<string, string> = {};
  for (const name of ["STRONGROOM", "STRONGROOM_ADMIN", "STRONGROOM_TLS"]) {
    environment[`${name}_SERVICE_HOST`] = "10.0.0.11";
    environment[`${name}_SERVICE_PORT`] = "6380";
    environment[`${name}_SERVICE_PORT_REDIS`] = "6380";
    environment[`${name}_PORT`] = "tcp://10.0.0.11:6380";
    environment[`${name}_PORT_6380_TCP`] = "tcp://10.0.0.11:6380";
    for (const part of ["PROTO", "PORT", "ADDR"]) environment[`${name}_PORT_6380_TCP_${part}`] = "";
  }
  checkEnvironment(environment, []);
  const { settings } = resolveSettings({ flags: {}, environment });
  expect([settings.port, settings["admin-port"], settings["tls-port"]]).toEqual([
    6380,
    undefined,
    0,
  ]);
});

test("environment: the variables of our own scripts, tests and benchmarks are known", () => {
  const folders = ["src", "test", "scripts", "bench", ".ci"];
  const texts = folders.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile() && /^(run|.*\.(sh|ts))$/.test(entry.name))
      .filter((entry) => !entry.name.startsWith("environment."))
      .map((entry) => readFileSync(join(entry.parentPath, entry.name), "utf8")),
  );
  const used = texts.flatMap(
    (text) => text.match(/(?<!["`])\bSTRONGROOM_[A-Z0-9_]*[A-Z0-9]\b/g) ?? [],
  );
  expect(used.length).toBeGreaterThan(20);
  checkEnvironment(Object.fromEntries(used.map((name) => [name, "1"])), []);
});
