// Goal: a node that is halted or refuses writes never calls itself ready, and says what to do.
import { expect, test } from "vitest";
import { nodeStatus } from "../../servers/admin/testing/double.ts";
import { resolveSettings } from "../../setup/resolve.ts";
import { type BannerFacts, banner } from "./banner.ts";

const { settings } = resolveSettings({ flags: {}, environment: {} });
const lines = (change: Partial<BannerFacts["status"]>, bind = settings.bind, environment = {}) => {
  const status = { ...nodeStatus, ...change };
  const context = { environment, home: "/h" };
  return banner({
    context,
    version: "1.2.3",
    settings: { ...settings, bind },
    dataDir: "/d",
    port: 7,
    created: false,
    status,
  });
};

test("banner: ready only if writes are served; else the reason and a way out", () => {
  expect(lines({})[0]).toBe("Strongroom 1.2.3 is ready");
  const clock = "[NODE_CLOCK_AHEAD] writes are refused: …";
  for (const [change, first, resolve] of [
    [{ writesRefused: clock }, /REFUSES WRITES/, /redis-cli -p 7 CONFIG SET clock trusted/],
    [{ writesRefused: "[LOG_DISK_FULL] free space" }, /REFUSES WRITES/, /free space/],
    [{ state: "halted", haltReason: "entry 5: …" }, /HALTED/, /troubleshooting\.md/],
  ] as const) {
    const printed = lines(change);
    expect(printed[0]).toMatch(first);
    expect(printed.join("\n")).toMatch(resolve);
    expect(printed.join("\n")).not.toMatch(/ready/);
  }
});

test("banner: the command for connecting names any address that is not the default", () => {
  expect(lines({}).join()).toContain("redis-cli -p 7");
  expect(lines({}, ["127.0.0.11"]).join()).toContain("redis-cli -h 127.0.0.11 -p 7");
});

test.each([
  [{}, "strongroom"],
  [{ npm_command: "exec", npm_package_name: "shop" }, "npx strongroom"],
  [{ npm_command: "start", npm_package_name: "strongroom" }, "npm run strongroom --"],
])("banner: with %o, its commands begin with %s", (environment, program) => {
  expect(lines({}, settings.bind, environment).join()).toContain(`or   ${program} cli `);
});
