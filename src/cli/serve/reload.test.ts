// Goal: SIGHUP applies new settings or changes nothing. No reload is lost, and none run at the same
// time.

import { expect, test } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { pause } from "../../platform/testing/wait.ts";
import { resolveSettings, type Settings } from "../../setup/resolve.ts";
import { openLogger } from "./logger.ts";
import { Reload, settingsNeedingRestart } from "./reload.ts";

const logger = openLogger("silent");
const turn = () => pause(5);
const settings = (kek: string) => ({ kek: [kek] }) as unknown as Settings;

test("reload: a request during the start runs when the node serves", async () => {
  const taken: string[] = [];
  let name = "a";
  const reload = new Reload(() => settings(name), logger);
  reload.request();
  name = "b";
  reload.request();
  await turn();
  expect(taken).toEqual([]);
  reload.begin([
    async ({ kek }) =>
      () =>
        void taken.push(...kek),
  ]);
  await turn();
  expect(taken).toEqual(["b"]);
});

test("reload: a failed one changes nothing, and the next one works", async () => {
  const taken: string[] = [];
  let broken = true;
  const read = () => {
    if (broken) throw new StrongroomError("CONFIG_INVALID", "line 3");
    return settings("a");
  };
  const reload = new Reload(read, logger);
  reload.begin([
    async ({ kek }) =>
      () =>
        void taken.push(...kek),
  ]);
  reload.request();
  await turn();
  expect(taken).toEqual([]);
  broken = false;
  reload.request();
  await turn();
  expect(taken).toEqual(["a"]);
});

test("reload: requests during a reload cause one more reload", async () => {
  let running = 0;
  let reloads = 0;
  const reload = new Reload(() => settings("a"), logger);
  reload.begin([
    async () => {
      expect(++running).toBe(1);
      await turn();
      running--;
      reloads++;
      return () => {};
    },
  ]);
  for (let at = 0; at < 5; at++) reload.request();
  await expect.poll(() => reloads).toBe(2);
  await turn();
  expect(reloads).toBe(2);
});

test("reload: if one part refuses the settings, the others change nothing", async () => {
  const taken: string[] = [];
  const reload = new Reload(() => settings("a"), logger);
  const refuse = async () => {
    throw new StrongroomError("SERVER_TLS_INVALID");
  };
  reload.begin([
    async ({ kek }) =>
      () =>
        void taken.push(...kek),
    refuse,
  ]);
  reload.request();
  await turn();
  expect(taken).toEqual([]);
});

test("reload: a node that is closing changes nothing more", async () => {
  const taken: string[] = [];
  const reload = new Reload(() => settings("a"), logger);
  reload.begin([
    async ({ kek }) => {
      await turn();
      return () => void taken.push(...kek);
    },
  ]);
  reload.request();
  reload.end();
  reload.request();
  await turn();
  await turn();
  expect(taken).toEqual([]);
});

test("reload: changes that need a restart are named", () => {
  const read = (text: string, environment = {}) =>
    resolveSettings({ flags: {}, environment, file: { name: "f", text } }).settings;
  const before = read("tls-port 1\ntls-cert a\nadmin-tls-cert a\n", {
    STRONGROOM_REQUIREPASS: "x",
  });
  expect(
    settingsNeedingRestart(before, read("tls-port 1\ntls-cert b\nadmin-tls-cert b\nkek env:X")),
  ).toEqual([]);
  expect(settingsNeedingRestart(before, read("tls-port 1\nmaxclients 3\nrequirepass y"))).toEqual([
    "requirepass",
    "maxclients",
    "admin-tls-cert",
  ]);
});
