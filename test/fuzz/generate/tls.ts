/**
 * Input for the TLS port: valid streams in unusual shapes, hostile records with valid encryption,
 * and ciphertext that is changed on the way. Keys are random, so a step consists of a seed.
 * @module
 */
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { ConnectionOptions } from "node:tls";
import type { Listening } from "../../../src/servers/net/listen.ts";
import { recordTypes, TlsClient } from "../../../src/servers/net/testing/tls-client.ts";
import { Choices } from "../../differential/random.ts";
import { bytesOf, longText, mutate, randomBytes, textOf } from "./values.ts";

const path = (name: string): string =>
  new URL(`../../../src/servers/admin/testdata/${name}.pem`, import.meta.url).pathname;
const identity = (name: string) => ({
  cert: readFileSync(path(name)),
  key: readFileSync(path(`${name}.key`)),
});

const files = { cert: path("server"), key: path("server.key") };
/** By node. Only the second one checks the certificates of clients. */
export const tlsFiles = [files, { ...files, ca: path("ca") }];

const variants: readonly ConnectionOptions[] = [
  { maxVersion: "TLSv1.2" },
  { maxVersion: "TLSv1.2", ciphers: "CHACHA20" },
  { ciphers: "TLS_CHACHA20_POLY1305_SHA256" },
  { ecdhCurve: "brainpoolP256r1tls13:P-256" },
  { servername: "a".repeat(255), ALPNProtocols: ["h2"] },
];
/** After a change, both sides may wait for each other. */
const hostileMsMax = 200;

/** By `ciphers`, because a client must offer its session's cipher (RFC 5246, section 7.4.1.2). */
const lastSessions = new Map<string | undefined, Buffer>();

class Visit {
  private readonly c: Choices;
  private readonly client: TlsClient;
  /** If true, the records are encrypted here instead of by OpenSSL. */
  private readonly isManual: boolean;
  private readonly isHostile: boolean;
  private sending = Promise.resolve();

  constructor(c: Choices, port: number) {
    this.c = c;
    this.isManual = c.once(2);
    this.isHostile = c.once(2);
    const options: ConnectionOptions = {
      ...(this.isHostile && c.once(8) ? c.of([{}, identity("outsider")]) : identity("client")),
      ...(this.isManual ? {} : c.of(variants)),
    };
    if (c.once(3) && !this.isHostile) options.session = lastSessions.get(options.ciphers);
    this.client = new TlsClient(connect({ port, host: "127.0.0.1", noDelay: true }), options);
    this.client.send = (bytes) => this.send(bytes);
    this.client.secure.on("session", (session) => {
      if (!this.isHostile) lastSessions.set(options.ciphers, session);
    });
  }

  private send(valid: Buffer): void {
    const { c } = this;
    const { raw } = this.client;
    const bytes = this.isHostile && c.once(5) ? bytesOf(mutate(c, textOf(valid))) : valid;
    const cuts = c.list(c.below(4), () => c.of([c.below(6), c.below(bytes.length), -1]));
    const resets = this.isHostile && c.once(20);
    this.sending = this.sending.then(async () => {
      let rest = bytes;
      for (const cut of [...cuts, bytes.length]) {
        raw.write(rest.subarray(0, cut));
        rest = rest.subarray(cut);
        await nextTurn();
      }
      if (resets && raw.readyState === "open") raw.resetAndDestroy();
    });
  }

  private hostileRecords(): Buffer[] {
    const { c, client } = this;
    const messages = [
      "\x18\0\0\x01\x01",
      "\x01\x01\xff\xff",
      "\x0b\0\0\x04\0\0\0\0",
      "\x01\x5a",
      "",
    ];
    const content = c.of([c.of(messages), mutate(c, c.of(messages)), "x".repeat(16_385)]);
    const type = c.of([0, 20, 24, ...Object.values(recordTypes)]);
    const make = c.once(5) ? () => client.keyUpdate() : () => client.record(content, type);
    return c.list(c.of([1, 1, 40]), make);
  }

  private records(request: string): Buffer {
    const { c, client } = this;
    const records: Buffer[] = [];
    for (let at = 0, size = 0; at < request.length; at += size) {
      if (records.length < 20 && c.once(8)) records.push(client.keyUpdate());
      if (this.isHostile && records.length < 20 && c.once(3))
        records.push(...this.hostileRecords());
      size = c.of([c.below(20), c.below(16_384), 16_384, 16_384]);
      const padding = c.once(8) ? c.below(16_384 - size) : 0;
      records.push(client.record(request.slice(at, at + size), recordTypes.data, padding));
    }
    return Buffer.concat(records);
  }

  /** @returns false if a client that kept the rules has not received exactly its replies. */
  async run(): Promise<boolean> {
    const { c, client } = this;
    const texts = c.list(1 + c.below(6), () => (c.once(2) ? longText(c) : randomBytes(c, 9)));
    // This reply exceeds the socket's buffers.
    if (c.once(60)) texts.push("".padEnd(6 << 20, randomBytes(c, 61)));
    const replies = texts.map((text) => `$${text.length}\r\n${text}\r\n`);
    const request = replies.map((bulk) => `*2\r\n$4\r\nECHO\r\n${bulk}`).join("");
    const expected = replies.join("");
    const timer = this.isHostile ? setTimeout(() => client.raw.destroy(), hostileMsMax) : undefined;
    client.secure.on("data", () => {
      if (client.received.length < expected.length) return;
      if (c.once(3)) client.raw.end();
      else if (this.isManual) this.send(client.closeNotify());
      else client.secure.end();
    });
    if (await client.ready) {
      if (this.isManual) this.send(this.records(request));
      else if (this.isHostile && c.once(4)) client.secure.renegotiate({}, () => {});
      else client.secure.write(bytesOf(request));
    }
    await client.closed;
    clearTimeout(timer);
    return this.isHostile || client.received === expected;
  }
}

/**
 * Runs several clients at once, because their connections share buffers.
 * @returns false if one of them has received wrong replies.
 */
export async function visitTls(listening: Listening, seed: number): Promise<boolean> {
  const c = new Choices(seed);
  const port = Number(listening.addresses[1].split(":")[1]);
  const visit = () => new Visit(new Choices(c.below(2 ** 30)), port).run();
  const visits = c.list(1 + c.below(8), visit);
  if (c.once(8)) {
    for (let turns = c.below(12); turns > 0; turns--) await nextTurn();
    const changes = [{ name: "tls-cert-file", value: files.cert }];
    const refusal = (await listening.redis.settings.prepareFiles(changes))();
    if (refusal !== null) throw new Error(refusal);
  }
  return (await Promise.all(visits)).every(Boolean);
}
