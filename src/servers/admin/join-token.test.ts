// Goal: a token gives the settings from which it was made, and an incomplete one is refused.
import { expect, test } from "vitest";
import { joinToken, settingsInToken } from "./join-token.ts";

const settings = {
  clusterId: "ab",
  group: "1",
  peerKeyMin: "5001",
  etcdRoot: "/r",
  etcd: ["http://a:1", "http://b:1"],
};
const token = joinToken(settings);

test("token: it is one word with all settings", () => {
  expect(token).toMatch(/^join1\.[\w-]+$/);
  expect(settingsInToken(token)).toEqual(settings);
});

test("token: it names the directory if the node has a separate one", () => {
  const separate = { ...settings, directoryEtcd: ["http://c:1", "http://d:1"] };
  expect(settingsInToken(joinToken(separate))).toEqual(separate);
  expect(joinToken({ ...settings, directoryEtcd: [] })).toBe(token);
});

test("token: every truncation is refused", () => {
  for (let size = 0; size < token.length; size++)
    expect(() => settingsInToken(token.slice(0, size))).toThrow(/CONFIG_INVALID/);
});
