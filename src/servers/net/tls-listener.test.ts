// Goal: TLS accepts and refuses the same clients with the addon's sockets and with `node:tls`, and
// no client can harm others before it has authenticated.
// @module-tag slow
import { createPrivateKey, generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ConnectionOptions } from "node:tls";
import {
  afterAll,
  afterEach,
  beforeEach,
  describe,
  expect,
  onTestFinished,
  test,
  vi,
} from "vitest";
import { PortCertificates } from "../../platform/net/port-certificates.ts";
import { nativeSockets } from "../../platform/net/sockets.ts";
import { NativeTlsContext } from "../../platform/net/tls-context.ts";
import { keyAgeMsMax } from "../../platform/net/tls-policy.ts";
import { tlsRestrictions } from "../../platform/net/tls-restrictions.ts";
import { passCipherList, setTlsDefault } from "../../platform/testing/tls-defaults.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import { Acceptor } from "./accept.ts";
import { NativeTransport } from "./native-socket.ts";
import { SocketTransport } from "./socket.ts";
import { encode, exchange, type Options, onlyTls, Rig, read } from "./testing/rig.ts";
import { clientHello, TlsClient } from "./testing/tls-client.ts";
import { TlsListener } from "./tls-listener.ts";

const folder = mkdtempSync(join(tmpdir(), "tls-"));
afterAll(() => rmSync(folder, { recursive: true }));

const path = (name: string) => new URL(`../admin/testdata/${name}.pem`, import.meta.url).pathname;
const pem = (name: string): string => readFileSync(path(name), "latin1");
const identity = (name: string) => ({ cert: pem(name), key: pem(`${name}.key`) });
const issued = { tlsCert: path("server"), tlsKey: path("server.key") };
const versions = ["TLSv1.2", "TLSv1.3"] as const;

let rig: Rig;
let expected: typeof SocketTransport | typeof NativeTransport;
afterEach(() => rig.end());
const redis = () => rig.listening.redis;
const transports = () => [...redis().clients.values()].map(({ transport }) => transport);

async function restart(options: Options = {}): Promise<void> {
  await rig.listening.close();
  await rig.serve(options);
}

function chainFile(authorities: number): string {
  const file = join(folder, "chain");
  writeFileSync(file, pem("server") + pem("ca").repeat(authorities));
  return file;
}

async function renew(ca: string): Promise<void> {
  (await rig.certificates.prepareReplace({ cert: issued.tlsCert, key: issued.tlsKey, ca }))();
}

async function open(options: ConnectionOptions = {}): Promise<TlsClient> {
  const client = new TlsClient(await rig.openPlain(), options);
  await client.ready;
  return client;
}

async function isServed(client: TlsClient): Promise<boolean> {
  client.received = "";
  client.secure.write("PING\r\n");
  await until(() => client.received !== "" || client.secure.destroyed);
  return client.received === "+PONG\r\n";
}

/** The version and cipher that such a client gets, or null if it is refused. */
async function outcome(options: ConnectionOptions): Promise<string | null> {
  const client = await open(options);
  const { secure } = client;
  return (await isServed(client)) ? `${secure.getProtocol()} ${secure.getCipher().name}` : null;
}

function negotiation(): void {
  test("tls: versions and ciphers follow the policy, in the server's order", async () => {
    const old = (ciphers: string) => outcome({ maxVersion: "TLSv1.2", ciphers });
    const both = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384";
    expect(await outcome({ ciphers: both })).toBe("TLSv1.3 TLS_AES_256_GCM_SHA384");
    expect(await old("AES256:AES128")).toBe("TLSv1.2 ECDHE-ECDSA-AES128-GCM-SHA256");
    for (const weak of ["eNULL", "aNULL", "CAMELLIA", "SHA1", "SHA256", "SHA384"])
      expect(await old(`${weak}:@SECLEVEL=0`), weak).toBeNull();
  });

  test("tls: versions before 1.2 are refused, even if Node's options allow them", async () => {
    setTlsDefault("DEFAULT_MIN_VERSION", "TLSv1");
    passCipherList("ALL:@SECLEVEL=0");
    await restart();
    expect(await outcome({ maxVersion: "TLSv1.1" })).toBeNull();
    expect(await outcome({ maxVersion: "TLSv1.2", ciphers: "aNULL:@SECLEVEL=0" })).toBeNull();
    expect(await outcome({ maxVersion: "TLSv1.2" })).not.toBeNull();
  });

  test("tls: default ciphers that the operator has not chosen are ignored", async () => {
    setTlsDefault("DEFAULT_CIPHERS", "ALL");
    await restart();
    expect(await outcome({ maxVersion: "TLSv1.2", ciphers: "SHA1:SHA256:SHA384" })).toBeNull();
    expect(await outcome({ maxVersion: "TLSv1.2" })).not.toBeNull();
  });

  const only12 = { minVersion: "TLSv1.2", maxVersion: "TLSv1.2", ciphers: "AES128" } as const;
  test.each<[string, string, ConnectionOptions]>([
    ["DEFAULT_MIN_VERSION", "TLSv1.3", only12],
    ["DEFAULT_MAX_VERSION", "TLSv1.2", { minVersion: "TLSv1.3", maxVersion: "TLSv1.3" }],
    ["DEFAULT_CIPHERS", "ECDHE+AES256", only12],
    ["DEFAULT_CIPHERS", "TLS_AES_128_GCM_SHA256", only12],
    ["DEFAULT_CIPHERS", "TLS_AES_128_GCM_SHA256:HIGH", { ciphers: "TLS_AES_256_GCM_SHA384" }],
    ["DEFAULT_ECDH_CURVE", "P-256", { ecdhCurve: "X25519" }],
  ])("tls: Node's %s of %s restricts clients", async (name, value, refused) => {
    expect(await outcome(refused)).not.toBeNull();
    if (name === "DEFAULT_CIPHERS") passCipherList(value);
    else setTlsDefault(name, value);
    await restart();
    expect(await outcome(refused)).toBeNull();
    expect(await outcome({})).not.toBeNull();
    expect(new Set(transports().map((one) => one.constructor))).toEqual(new Set([expected]));
  });

  test("tls: the chain comes from the certificate file, or else from the authorities", async () => {
    for (const more of [{ tlsCert: chainFile(1) }, { tlsCa: path("ca") }]) {
      await restart({ ...issued, ...more });
      const { secure } = await open(identity("client"));
      expect(secure.getPeerCertificate(true).issuerCertificate.subject.CN).toBe("test-authority");
    }
  });
}

function restrict(directives: Partial<Parameters<typeof tlsRestrictions>[0]>): Promise<void> {
  const defaults = { "tls-session-caching": "yes", "tls-session-cache-timeout": 300 } as const;
  return restart({ restrictions: tlsRestrictions({ ...defaults, ...directives }) });
}

function restrictions(): void {
  const old = { minVersion: "TLSv1.2", maxVersion: "TLSv1.2" } as const;
  const modern = { minVersion: "TLSv1.3", maxVersion: "TLSv1.3" } as const;
  test.each<[string, string, ConnectionOptions]>([
    ["tls-protocols", "TLSv1.3", old],
    ["tls-protocols", "tlsv1.2", modern],
    ["tls-ciphers", "HIGH:!AES128", { ...old, ciphers: "AES128" }],
    ["tls-ciphers", "TLS_AES_128_GCM_SHA256:ECDHE+AES256", { ...old, ciphers: "AES128" }],
    ["tls-ciphersuites", "TLS_AES_128_GCM_SHA256", { ciphers: "TLS_AES_256_GCM_SHA384" }],
  ])("tls: %s %s restricts clients, also after a reload", async (name, value, refused) => {
    expect(await outcome(refused)).not.toBeNull();
    await restrict({ [name]: value });
    expect(await outcome(refused)).toBeNull();
    await renew("");
    expect(await outcome(refused)).toBeNull();
    expect(await outcome(value === "TLSv1.3" ? modern : old)).not.toBeNull();
    expect(new Set(transports().map((one) => one.constructor))).toEqual(new Set([expected]));
  });

  test.each(["DEFAULT:!MEDIUM", "ALL:eNULL"])("tls: the list %s adds no cipher", async (list) => {
    const suites = "TLS_AES_128_CCM_SHA256:TLS_AES_128_GCM_SHA256";
    await restrict({ "tls-ciphers": list, "tls-ciphersuites": suites });
    const ciphers = "ALL:eNULL:!ECDHE+AESGCM:!ECDHE+CHACHA20:@SECLEVEL=0";
    expect(await outcome({ ...old, ciphers })).toBeNull();
    expect(await outcome({ ciphers: "TLS_AES_128_CCM_SHA256" })).toBeNull();
    for (const kept of ["AESGCM", "CHACHA20"])
      expect(await outcome({ ...old, ciphers: kept })).not.toBeNull();
  });

  test.each(versions)("tls: without session caching, none is resumed, %s", async (maxVersion) => {
    await restrict({ "tls-session-caching": "no" });
    const first = new TlsClient(await rig.openPlain(), { maxVersion });
    const [session] = await once(first.secure, "session");
    const second = await open({ maxVersion, session });
    expect([await isServed(second), second.secure.isSessionReused()]).toEqual([true, false]);
  });

  test("tls: a ticket announces the lifetime of tls-session-cache-timeout", async () => {
    await restrict({ "tls-session-cache-timeout": 60 });
    const [session] = await once(new TlsClient(await rig.openPlain(), old).secure, "session");
    // The field [9] of OpenSSL's SSL_SESSION, in DER.
    expect(session.toString("hex")).toContain("a90302013c");
  });
}

function certificates(): void {
  test.each(versions)("tls: only the authority's clients are served, %s", async (maxVersion) => {
    await restart({ tlsCa: path("ca") });
    const borrowed = { ...identity("outsider"), cert: pem("outsider") + pem("client") + pem("ca") };
    for (const own of [{}, identity("outsider"), borrowed])
      expect(await outcome({ maxVersion, ...own })).toBeNull();
    expect(redis().stats.connections).toBe(0);
    expect(await outcome({ maxVersion, ...identity("client") })).not.toBeNull();
    expect(transports().map(({ encrypted }) => encrypted)).toEqual([true]);
  });

  test("tls: the handshake itself fails for a client without a certificate", async () => {
    await restart({ tlsCa: path("ca") });
    const { secure, closed } = new TlsClient(await rig.openPlain());
    const errors: unknown[] = [];
    secure.on("error", (error: NodeJS.ErrnoException) => errors.push(error.code));
    await closed;
    expect(errors).toContain("ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED");
  });

  test.each(versions)("tls: a session is resumed until a reload, %s", async (maxVersion) => {
    const first = new TlsClient(await rig.openPlain(), { maxVersion });
    const [session] = await once(first.secure, "session");
    const second = await open({ maxVersion, session });
    expect([await isServed(second), second.secure.isSessionReused()]).toEqual([true, true]);
    await renew(path("outsider"));
    expect(await outcome({ maxVersion, session, ...identity("client") })).toBeNull();
    expect(await outcome({ maxVersion, ...identity("outsider") })).not.toBeNull();
    expect(await isServed(second)).toBe(true);
  });

  test.each(versions)("tls: a session does not replace a certificate, %s", async (maxVersion) => {
    await restart({ tlsCa: path("ca") });
    const first = new TlsClient(await rig.openPlain(), { maxVersion, ...identity("client") });
    const [session] = await once(first.secure, "session");
    expect(await outcome({ maxVersion, session })).toBeNull();
    expect(await outcome({ maxVersion, session, ...identity("client") })).not.toBeNull();
  });

  test("tls: a key of another type than the certificate's is refused", async () => {
    const tlsKey = join(folder, "ed25519");
    const { privateKey } = generateKeyPairSync("ed25519");
    writeFileSync(tlsKey, privateKey.export({ type: "pkcs8", format: "pem" }));
    await expect(rig.certificates.prepareReplace({ key: tlsKey })).rejects.toThrow(
      /does not belong to the certificate/,
    );
  });

  test("tls: an encrypted key needs its passphrase, which later reloads keep", async () => {
    const files = { cert: issued.tlsCert, key: join(folder, "protected") };
    const format = { type: "pkcs8", format: "pem", cipher: "aes-256-cbc" } as const;
    const key = createPrivateKey(readFileSync(issued.tlsKey));
    writeFileSync(files.key, key.export({ ...format, passphrase: "sécret" }));
    const reload = (passphrase?: string) =>
      rig.certificates.prepareReload({ ...files, passphrase });
    await expect(reload()).rejects.toThrow(/has a passphrase/);
    await (await reload("sécret"))();
    await expect(reload("wrong")).rejects.toThrow(/^(?!.*wrong).*does not decrypt/);
    await (await reload())();
    expect(await outcome({})).not.toBeNull();
    expect(transports().map((one) => one.constructor)).toEqual([expected]);
  });

  test("tls: a handshake in progress survives reloads", async () => {
    const raw = await rig.openPlain();
    await until(() => redis().handshakes === 1);
    const client = new TlsClient(raw);
    let sent: Promise<unknown> = Promise.resolve();
    client.send = (bytes) => {
      sent = sent.then(() => renew("")).then(() => raw.write(bytes));
    };
    expect(await isServed(client)).toBe(true);
    expect(client.secure.getPeerCertificate().issuer.CN).not.toBe("test-authority");
    expect((await open()).secure.getPeerCertificate().issuer.CN).toBe("test-authority");
  });

  test("tls: the text of the private key is zeroed after a start and a reload", async () => {
    using create = vi.spyOn(NativeTlsContext, "create");
    using prepare = vi.spyOn(TlsListener.prototype, "prepare");
    await restart();
    await renew("");
    for (const [{ key }] of [create.mock.calls[0], prepare.mock.calls[1]])
      expect(new Set(key)).toEqual(new Set([0]));
  });
}

function renewals(): void {
  test.each(versions)("tls: the ticket keys are renewed every hour, %s", async (maxVersion) => {
    await rig.listening.close();
    vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
    onTestFinished(() => void vi.useRealTimers());
    await rig.serve();
    for (let hour = 0; hour < 2; hour++) {
      const first = new TlsClient(await rig.openPlain(), { maxVersion });
      const [session] = await once(first.secure, "session");
      const isResumed = async () => (await open({ maxVersion, session })).secure.isSessionReused();
      vi.advanceTimersByTime(keyAgeMsMax - 1);
      expect(await isResumed()).toBe(true);
      vi.advanceTimersByTime(1);
      expect([await isResumed(), await isServed(first)]).toEqual([false, true]);
    }
  });

  test.each(versions)("tls: an optional certificate must be valid, %s", async (maxVersion) => {
    await restart({ tlsCa: path("ca"), clients: "optional" });
    expect(await outcome({ maxVersion, ...identity("outsider") })).toBeNull();
    for (const own of [{}, identity("client")])
      expect(await outcome({ maxVersion, ...own })).not.toBeNull();
  });

  test("tls: a reload takes a new path, but none that CONFIG SET has replaced", async () => {
    await restart({ ...issued, tlsCa: path("ca") });
    const { certificates } = rig;
    const prepare = (name: string) =>
      certificates.prepareReload({ ...certificates.paths, ca: path(name) });
    const overtaken = await prepare("ca");
    await renew(path("client"));
    await renew(path("outsider"));
    for (const commit of [overtaken, await prepare("ca"), await prepare("client")])
      expect([await commit(), certificates.paths.ca]).toEqual([["ca"], path("outsider")]);
    for (const name of ["server", "ca"])
      expect([await (await prepare(name))(), certificates.paths.ca]).toEqual([[], path(name)]);
  });
}

function handshakes(): void {
  test("tls: handshakes count as clients, and excess ones are closed", async () => {
    await restart({ settings: { maxclients: 3 } });
    const silent = [await rig.openPlain(), await rig.openPlain()];
    expect(await isServed(await open())).toBe(true);
    expect(redis().handshakes).toBe(2);
    expect(await read(await rig.openPlain(), 1)).toHaveLength(0);
    expect(redis().stats).toMatchObject({ rejected: 1, connections: 1 });
    silent[0].resetAndDestroy();
    silent[1].end(await clientHello());
    await until(() => redis().handshakes === 0);
    expect(await isServed(await open())).toBe(true);
  });

  test("tls: a handshake times out even if bytes keep arriving", async () => {
    await restart({ handshakeMsMax: 100 });
    const socket = (await rig.openPlain()).resume();
    socket.write(Buffer.of(22, 3, 1, 0x40, 0));
    for (; !socket.closed; await pause(20)) socket.write("\x01");
    expect([redis().handshakes, redis().eviction.bytes]).toEqual([0, 0]);
  });

  test("tls: a stop closes handshakes, and plaintext is never served", async () => {
    const silent = await rig.openPlain();
    const plain = await rig.openPlain();
    plain.write("PING\r\n".repeat(5));
    await until(() => plain.resume().closed);
    expect(redis().stats.commands).toBe(0);
    await restart();
    await until(() => silent.resume().closed);
  });

  test("tls: handshakes count as memory, and are evicted before clients", async () => {
    const client = await open();
    expect(await isServed(client)).toBe(true);
    const { eviction, stats } = redis();
    eviction.bytesMax = 300_000;
    const hello = await clientHello();
    for (let n = 0; n < 20; n++) (await rig.openPlain()).write(hello);
    await until(() => stats.evictedClients >= 14);
    expect(eviction.bytes).toBeLessThanOrEqual(eviction.bytesMax);
    expect(await isServed(client)).toBe(true);
  });

  test("tls: a handshake that exceeds the send buffer is sent completely", async () => {
    // A Unix socket has a much smaller buffer than TCP on the loopback interface.
    const options = { unixPath: join(folder, "socket"), keepAliveSeconds: () => 0 };
    const acceptor = new Acceptor(redis(), expected === NativeTransport ? nativeSockets() : null);
    const listener = new TlsListener(redis(), acceptor, options, onlyTls.handshakeMsMax);
    const files = new PortCertificates({ cert: chainFile(1000), key: issued.tlsKey });
    onTestFinished(await files.attach("client port", listener));
    const server = createServer((socket) => listener.begin(socket)).listen(options.unixPath);
    const native = acceptor.takeOver(server, options, listener.beginNative);
    const socket = connect(options.unixPath).setEncoding("latin1");
    if (native !== null) server.close();
    socket.write(await clientHello({ maxVersion: "TLSv1.2" }));
    const serverHelloDone = "\x0e\0\0\0";
    let flight = "";
    for await (const part of socket) {
      flight += part;
      if (flight.endsWith(serverHelloDone)) break;
    }
    native?.close(false);
    server.close();
    listener.destroy();
    expect([flight.length > 350_000, flight.slice(-4)]).toEqual([true, serverHelloDone]);
  });

  test("tls: a client is served in the middle of a flood of handshakes", async () => {
    const client = await rig.open();
    await exchange(client, "PING\r\n", "+PONG\r\n");
    const flood = await Promise.all(Array.from({ length: 200 }, () => rig.openPlain()));
    const hello = await clientHello();
    await until(() => redis().handshakes === flood.length);
    for (const socket of flood) socket.resume().write(hello);
    await exchange(client, "PING\r\n", "+PONG\r\n");
    const answered = () => flood.filter(({ bytesRead }) => bytesRead > 0).length;
    expect(answered()).toBeLessThan(flood.length);
    await until(() => answered() === flood.length);
  });
}

function records(): void {
  test.each(versions)("tls: a corrupted record closes the connection, %s", async (maxVersion) => {
    const client = await open({ maxVersion });
    const other = await open();
    expect(await isServed(client)).toBe(true);
    client.send = (bytes) => {
      bytes[bytes.length - 1] ^= 1;
      client.raw.write(bytes);
    };
    client.secure.write("SET a 1\r\n");
    await client.closed;
    expect(redis().stats.commands).toBe(1);
    expect(await isServed(other)).toBe(true);
    await until(() => rig.clients === 1);
  });

  test("tls: a replayed, oversized or unknown record closes the connection", async () => {
    for (const make of [
      (client: TlsClient) => Buffer.concat(Array(2).fill(client.record("\r\n"))),
      (client: TlsClient) => client.record("\n".repeat(16_385)),
      (client: TlsClient) => client.record("PING\r\n", 24),
    ]) {
      const client = await open();
      client.raw.write(make(client));
      await client.closed;
      expect(client.received).toBe("");
    }
  });

  test("tls: a renegotiation closes the connection", async () => {
    const client = await open({ maxVersion: "TLSv1.2" });
    expect(await isServed(client)).toBe(true);
    client.send = (hello) => {
      client.raw.write(hello);
      client.send = () => {};
    };
    client.secure.renegotiate({}, () => {});
    await client.closed;
    await until(() => rig.clients === 0);
  });

  test("tls: key updates, padding and empty records work, byte by byte", async () => {
    const client = await open();
    const parts = [client.record("PI"), client.keyUpdate(), client.record("")];
    for (const byte of Buffer.concat([...parts, client.record("NG\r\n", undefined, 9)])) {
      client.raw.write(Buffer.of(byte));
      await new Promise(setImmediate);
    }
    await until(() => client.received === "+PONG\r\n");
  });

  test("tls: all commands before close_notify run, and none after it", async () => {
    const client = await open();
    const pipeline = client.record("SET a 1\r\nWATCH a\r\nINCR a\r\nWATCH a\r\nGET a\r\n");
    client.raw.write(Buffer.concat([pipeline, client.closeNotify(), client.record("PING\r\n")]));
    // Only the server's close_notify ends this stream.
    await once(client.secure, "end");
    expect(client.received).toBe("+OK\r\n+OK\r\n:2\r\n+OK\r\n$1\r\n2\r\n");
  });

  test("tls: a stream that ends inside a record gets the earlier replies", async () => {
    const client = await open();
    const whole = Buffer.concat([client.record("INCR a\r\n"), client.record("INCR a\r\n")]);
    client.raw.end(whole.subarray(0, -1));
    await client.closed;
    expect(client.received).toBe(":1\r\n");
  });
}

function onlyAddon(): void {
  test("tls: a flood of key updates closes the connection", async () => {
    const client = await open();
    while (!client.raw.closed) {
      client.raw.write(Buffer.concat(Array.from({ length: 500 }, () => client.keyUpdate())));
      await new Promise(setImmediate);
    }
    await until(() => rig.clients === 0);
  });

  test("tls: incomplete records and unsent ciphertext count as memory", async () => {
    const client = await open();
    const { eviction } = redis();
    client.raw.write(client.record("SETRANGE big 20000000 x\r\n"));
    await until(() => client.received !== "");
    const idle = eviction.bytes;
    const record = client.record(String(encode("GET", "big")));
    client.raw.pause().write(record.subarray(0, 9));
    await until(() => eviction.bytes > idle + 16_384);
    client.raw.write(record.subarray(9));
    const { socket } = transports()[0] as NativeTransport;
    await until(() => transports()[0].unsentBytes > 0 && socket.tlsBytes() > 0);
    expect(eviction.bytes).toBe(idle + socket.tlsBytes());
    client.raw.resume();
    await until(() => transports()[0].unsentBytes === 0);
    expect(eviction.bytes).toBe(idle);
  });

  test("tls: busy connections survive losing their buffers, even inside a record", async () => {
    const busy = async (): Promise<TlsClient> => {
      const client = await open();
      for (let n = 0; n < 64; n++) {
        client.raw.write(client.record("PING\r\n"));
        await once(client.secure, "data");
      }
      return client;
    };
    const kept = [await busy(), await busy()];
    (await busy()).raw.destroy();
    const records = kept.map((client) => client.record("ECHO last\r\n"));
    kept[0].raw.write(records[0].subarray(0, 9));
    // Only the latest 256 busy connections keep their buffers.
    for (let part = 0; part < 8; part++) {
      const others = await Promise.all(Array.from({ length: 32 }, busy));
      for (const { raw } of others) raw.destroy();
    }
    kept[0].raw.write(records[0].subarray(9));
    kept[1].raw.write(records[1]);
    await until(() => kept.every(({ received }) => received.endsWith("$4\r\nlast\r\n")));
  });

  test("tls: a long ClientHello still counts as memory after the handshake", async () => {
    const { eviction } = redis();
    expect([await isServed(await open()), eviction.bytes < 10_000]).toEqual([true, true]);
    const client = await open({ ALPNProtocols: Array(200).fill("x".repeat(250)) });
    expect(await isServed(client)).toBe(true);
    expect(eviction.bytes).toBeGreaterThan(50_000);
    client.raw.destroy();
    await until(() => eviction.bytes < 10_000);
  });

  test("tls: a failed handshake leaves no error behind for node:crypto", async () => {
    const socket = await rig.openPlain();
    socket.write("GET / HTTP/1.1\r\n");
    await until(() => socket.resume().closed);
    expect(() => createPrivateKey("")).toThrow(/DECODER/);
  });

  test("tls: node:tls takes over if the addon cannot use OpenSSL", async () => {
    using _ = vi.spyOn(NativeTlsContext, "create").mockReturnValue(null);
    await restart();
    await renew("");
    expect(await isServed(await open())).toBe(true);
    expect(transports()[0]).toBeInstanceOf(SocketTransport);
  });
}

function crowds(): void {
  async function silentCrowd() {
    const sockets = await Promise.all(Array.from({ length: 200 }, () => rig.openPlain()));
    await until(() => redis().handshakes >= sockets.length);
    const answered = () => sockets.filter(({ bytesRead }) => bytesRead > 0).length;
    return { sockets, answered, hello: await clientHello() };
  }

  test("tls: no handshake starts for a client that has given up", async () => {
    const { sockets, answered, hello } = await silentCrowd();
    for (const socket of sockets) socket.resume().end(hello);
    await until(() => sockets.every(({ closed }) => closed));
    expect(answered()).toBeLessThan(sockets.length / 2);
  });

  test("tls: while handshakes wait, new clients stay in the kernel's backlog", async () => {
    const { sockets, hello } = await silentCrowd();
    for (const socket of sockets) socket.write(hello);
    await Promise.all(Array.from({ length: 64 }, () => rig.openPlain()));
    while (redis().handshakes === sockets.length) await new Promise(setImmediate);
    expect(redis().handshakes).toBeLessThan(sockets.length + 32);
  });

  test("tls: a handshake that has started finishes ahead of a crowd", async () => {
    const { sockets, answered, hello } = await silentCrowd();
    const client = new TlsClient(await rig.openPlain());
    const finished: Buffer[] = [];
    client.raw.prependOnceListener("data", () => {
      client.send = (bytes) => void finished.push(bytes);
    });
    await until(() => finished.length > 0);
    for (const socket of sockets) socket.resume().write(hello);
    while (answered() === 0) await new Promise(setImmediate);
    client.raw.write(Buffer.concat(finished));
    while (rig.clients === 0) await new Promise(setImmediate);
    expect(answered()).toBeLessThan(sockets.length / 2);
  });
}

function suite(transport: typeof expected): void {
  beforeEach(() => {
    expected = transport;
    rig = new Rig({ ...onlyTls, nodeSockets: transport === SocketTransport });
    return rig.serve();
  });
  negotiation();
  restrictions();
  certificates();
  renewals();
  handshakes();
  records();
}

describe("with node:tls", () => suite(SocketTransport));
describe("with the addon", { tags: "addon" }, () => {
  suite(NativeTransport);
  onlyAddon();
  crowds();
});
