// Goal: the proxy variables mean the same as for curl and Go, and never divert a plaintext secret.
import { expect, test } from "vitest";
import { proxyFor } from "./proxy.ts";

const proxyOf = (url: string, environment: Record<string, string>): string | null =>
  proxyFor(new URL(url), environment)?.origin ?? null;

test("proxy: each scheme has its variable, and lower case takes precedence", () => {
  const all = { ALL_PROXY: "all:1", HTTPS_PROXY: "https://tls:2", HTTP_PROXY: "10.0.0.1:3" };
  expect(proxyOf("https://s3.test", all)).toBe("https://tls:2");
  expect(proxyOf("http://s3.test", all)).toBe("http://10.0.0.1:3");
  expect(proxyOf("https://s3.test", { ...all, https_proxy: "lower:4" })).toBe("http://lower:4");
  expect(proxyOf("https://s3.test", { ...all, HTTPS_PROXY: "" })).toBe("http://all:1");
  expect(proxyOf("https://s3.test", { HTTP_PROXY: "plain:5" })).toBeNull();
});

test.each([
  ["*", "s3.corp.test", true],
  ["corp.test", "s3.corp.test", true],
  [".corp.test", "corp.test", true],
  ["*.CORP.test", "a.s3.corp.test.", true],
  ["a.test, b.test corp.test", "corp.test", true],
  ["corp.test", "evilcorp.test", false],
  ["corp.test:443", "corp.test", true],
  ["corp.test:8200", "corp.test", false],
  ["10.0.0.0/8", "10.9.8.7:9000", true],
  ["10.0.0.0/8", "11.0.0.1", false],
  ["10.0.0.0/8", "10.corp.test", false],
  ["10.0.0.0/,10.0.0.0/99,0.1,,.", "10.0.0.1", false],
  ["10.0.0.1:9000", "10.0.0.1:9000", true],
  ["fd00::/8", "[fd00::5]", true],
  ["::1", "[::1]:8200", true],
  ["[::1]:8200", "[::1]:8201", false],
])("proxy: NO_PROXY=%s and %s", (NO_PROXY, host, isDirect) => {
  expect(proxyOf(`https://${host}`, { HTTPS_PROXY: "p:1", NO_PROXY }) === null).toBe(isDirect);
});

test("proxy: unencrypted requests to this machine or its metadata service are direct", () => {
  for (const host of ["localhost:8200", "127.0.0.1", "[::1]", "169.254.169.254"])
    expect(proxyOf(`http://${host}`, { HTTP_PROXY: "p:1", ALL_PROXY: "p:1" })).toBeNull();
});

test("proxy: one that is not supported is refused, without quoting its password", () => {
  for (const HTTPS_PROXY of ["socks5://me:hunter2@p:1", "http://me:hunter2@p:port"])
    expect(() => proxyOf("https://s3.test", { HTTPS_PROXY })).toThrow(/^the proxy (?!.*hunter2)/);
});
