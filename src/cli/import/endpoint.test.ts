// Goal: an address means what it means for redis-cli, passwords may come from elsewhere, and no
// error quotes an address.
import { expect, test } from "vitest";
import { endpointOf, sourceOptions } from "./endpoint.ts";

const disk = {
  readFile: (path: string): Buffer => {
    if (!path.startsWith("known")) throw new Error("no such file");
    return Buffer.from(`${path}-content\n`);
  },
};

function endpoint(address: string, options = {}, environment = {}) {
  return endpointOf({ disk, environment }, options, address, sourceOptions);
}

test.each([
  ["redis://host", "host", 6379, []],
  ["redis://host:7/", "host", 7, []],
  ["redis://[::1]:7", "::1", 7, []],
  ["redis://user:p%40ss@host", "host", 6379, ["user", "p@ss"]],
  ["redis://:pass@host", "host", 6379, ["pass"]],
  ["redis://:100%@host", "host", 6379, ["100%"]],
  ["redis://pass@host", "host", 6379, ["pass"]],
])("endpoint: %s", (address, host, port, login) => {
  expect(endpoint(address)).toEqual({ host, port, tls: null, login });
});

test("endpoint: a password from the environment or a file replaces that of the address", () => {
  const environment = { STRONGROOM_SOURCE_PASSWORD: "secret" };
  expect(endpoint("redis://host", {}, environment).login).toEqual(["secret"]);
  expect(endpoint("redis://user@host", {}, environment).login).toEqual(["user", "secret"]);
  const options = { sourcePasswordFile: "known" };
  expect(endpoint("redis://user:x@host", options, environment).login).toEqual([
    "user",
    "known-content",
  ]);
});

test("endpoint: rediss uses TLS, with the given files", () => {
  expect(endpoint("rediss://host").tls).toEqual({});
  const tls = endpoint("rediss://host", { sourceCa: "known" }).tls;
  expect(String(tls?.ca)).toBe("known-content\n");
});

test("endpoint: errors do not quote the address", () => {
  for (const address of ["redis://:secret@", "http://:secret@host", "redis://:secret@host/3"])
    expect(() => endpoint(address), address).toThrow(/^(?!.*secret).*CONFIG_INVALID/);
  expect(() => endpoint("redis://host", { sourcePasswordFile: "other" })).toThrow(
    "CONFIG_UNREADABLE",
  );
});
