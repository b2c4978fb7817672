/**
 * Broken input for the two ports of a node: RESP of clients, and the frames of other nodes.
 * @module
 */
import { protocolVersion } from "../../../src/base/protocol.ts";
import { keyCalls } from "../../../src/cluster/keyring/key-forwarding.ts";
import { frameTypes } from "../../../src/servers/peers/frames.ts";
import { encodeAnswered, toFollower } from "../../../src/servers/peers/relay/messages.ts";
import { serviceNumbers } from "../../../src/servers/peers/services.ts";
import type { FirstSession } from "../../../src/servers/redis/cluster-api.ts";
import type { Choices } from "../../differential/random.ts";
import { encodeRequest } from "../../differential/wire.ts";
import type { NodeNumber, Step } from "../steps.ts";
import type { Commands } from "./commands.ts";
import {
  bigEndian,
  bytesOf,
  edge,
  integer,
  longText,
  mutate,
  randomBytes,
  textOf,
} from "./values.ts";

const byte = (value: number): string => String.fromCharCode(value);

const session: FirstSession = {
  origin: { nodeId: "n", id: 1 },
  noTouch: false,
  user: "default",
  generation: "",
  passwordDigest: null,
  usesCertificate: false,
  scripts: [],
  address: "127.0.0.1:1",
  localAddress: "127.0.0.1:2",
  name: "",
  db: 0,
  protocol: 3,
  tracking: { mode: "broadcast", prefixes: ["h"], ignoresOwn: false, caching: null },
};

const position = { index: 3, session: "0".repeat(16) };

export class Protocols {
  private readonly c: Choices;
  private readonly commands: Commands;

  constructor(choices: Choices, commands: Commands) {
    this.c = choices;
    this.commands = commands;
  }

  private request(): string {
    return textOf(encodeRequest(this.commands.data().map(bytesOf)));
  }

  private brokenRequest(): string {
    const { c } = this;
    const inline = ["set", "a", '"', "'", "\\x", "\\", " ", "\t", "\0", '"\\xff"', "\r"];
    return c.of([
      () => this.request(),
      () => mutate(c, this.request()),
      () => mutate(c, this.request()),
      () => this.request().replace(/(?<=[*$])\d+/g, (old) => (c.once(4) ? integer(c) : old)),
      () => `${c.list(1 + c.below(8), () => c.of(inline)).join(c.of(["", " "]))}\n`,
      () => `${c.of(["*", "*1\r\n$", "*1\r\n", "", "%", "$"])}${longText(c)}`,
      () => c.of(["*0\r\n", "*-1\r\n", "\r\n", "*1\r\n*1\r\n", "POST / HTTP/1.1\r\n"]).repeat(300),
      () => randomBytes(c, c.below(60)),
    ])();
  }

  client(node: NodeNumber): Step {
    const { c } = this;
    const bytes = c.list(1 + c.below(4), () => this.brokenRequest()).join("");
    const cuts = c.list(c.below(4), () => c.below(bytes.length)).sort((a, b) => a - b);
    return { kind: "bytes", node, pieces: [0, ...cuts].map((at, n) => bytes.slice(at, cuts[n])) };
  }

  private anything(): unknown {
    const { c } = this;
    const values = [null, true, -1, 0.5, 16, "", "x", "storage", "0".repeat(32), [], [null], {}];
    return c.once(4) ? Number(edge(c)) : c.of(values);
  }

  /** The value in JSON, in which some parts have another type. */
  private json(value: unknown): string {
    const { c } = this;
    const rarity = c.of([4, 12, 1000]);
    return JSON.stringify(value, (_, part) => (c.once(rarity) ? this.anything() : part));
  }

  /** The request of a peer call. Each `bytes` in it stands for two bytes behind the JSON text. */
  private peerCall(): string {
    const { c } = this;
    const bytes = { $: 2 };
    const args = c.list(c.below(4), () => this.anything());
    const headers = { "x-amz-target": "AmazonSQS.ListQueues" };
    const to = c.of(["on nopass ~* +@all", "", "(", "+foo", "on #0 \u0100"]);
    const row = { name: c.of(["bob", "", "a b"]), from: "", to };
    const [name, request] = c.of<[string, unknown]>([
      [c.of(keyCalls).name, args],
      [`sqs.${c.of(["list", "accessKeys"])}`, args],
      [c.of(["status", "durable", "applied", "probe-keyring", "constructor"]), null],
      ["proof", [Number(edge(c))]],
      ["digest", { index: Number(edge(c)), range: { number: 0, count: 1 } }],
      ["register-writer", bytes],
      ["position", [position]],
      ["adopt", { closure: "x", position, generation: 1 }],
      ["change-users", [row]],
      [
        "sqs.request",
        {
          method: "POST",
          url: "/",
          origin: "http://a",
          region: "r",
          headers,
          from: "a",
          port: 1,
          account: "000000000000",
          isSecure: false,
          isOpen: true,
          waitedMs: 0,
          body: bytes,
        },
      ],
      ["slots.write", { row, keys: [{ key: bytes, expireAt: 0, payload: bytes }] }],
    ]);
    const text = Buffer.from(this.json({ name, toLeader: c.once(2), request })).toString("latin1");
    return bigEndian(text.length, 4) + text + "{}".repeat(text.split('"$"').length - 1);
  }

  /** A request for a service, and the messages that follow it. */
  private call(service: number): string[] {
    const { c } = this;
    const message = (): string =>
      c.once(4) ? `\x01${this.json(session)}` : `\0${this.brokenRequest()}`;
    switch (service) {
      case serviceNumbers.relay:
        return [this.json(session), ...c.list(c.below(4), message)];
      case serviceNumbers.publish:
        return ["", `${bigEndian(c.once(2) ? 1 : edge(c), 4)}cx`];
      case serviceNumbers.messages:
        return c.list(
          1 + c.below(3),
          () => `${byte(c.below(4))}\0\0${bigEndian(c.once(2) ? 0 : edge(c), 4)}`,
        );
      case serviceNumbers.snapshot:
        return [this.json([1, [["a", "b"]]])];
      case serviceNumbers.call:
        return [this.peerCall()];
      default:
        return [randomBytes(c, c.of([0, 1, 8, 40, 100]))];
    }
  }

  private frame(type: number, stream: number, payload: string): string {
    const { c } = this;
    const changed = c.once(10) ? mutate(c, payload) : payload;
    const frame = bigEndian(changed.length, 4) + byte(type) + bigEndian(stream, 4) + changed;
    return c.once(25) ? mutate(c, frame) : frame;
  }

  private stream(): string {
    const { c } = this;
    const id = c.below(4);
    const service = c.of([
      serviceNumbers.relay,
      serviceNumbers.call,
      serviceNumbers.call,
      c.of([...Object.values(serviceNumbers), 0]),
    ]);
    const [request, ...messages] = this.call(service);
    const error = this.json({ code: c.of(["PEER_REFUSED", "constructor"]), detail: "x" });
    const other = c.of([
      () => "",
      () => this.frame(frameTypes.credit, id, bigEndian(edge(c), c.of([4, 4, 1]))),
      () => this.frame(frameTypes.close, id, c.of(["", error])),
      () => this.frame(c.below(10), id, ""),
    ])();
    const rest = messages.map((message) => this.frame(frameTypes.message, id, message));
    return this.frame(frameTypes.open, id, byte(service) + request) + rest.join("") + other;
  }

  peer(node: NodeNumber): Step {
    const { c } = this;
    const streams = c.list(1 + c.below(3), () => this.stream()).join("");
    if (!c.once(6)) return { kind: "peer", node, after: "greeting", bytes: streams };
    const greeting = this.json({
      version: protocolVersion,
      from: "x",
      to: `node-${node}`,
      group: 0,
    });
    const bytes = this.frame(frameTypes.greeting, 0, greeting) + streams;
    return { kind: "peer", node, after: c.once(4) ? "nothing" : "tls", bytes };
  }

  relayed(): Step {
    const { c } = this;
    const message = (): string =>
      c.of([
        () => byte(c.of([toFollower.replies, toFollower.part])) + c.of(["+OK\r\n", "$5\r\n", ""]),
        () => textOf(encodeAnswered(c.below(3), c.of([0, 15, 16, 65_535]))),
        () => byte(toFollower.changed) + this.json(["a", "b"]),
        () => randomBytes(c, c.below(9)),
      ])();
    const accepted = c.once(5) ? [] : [textOf(encodeAnswered(0, 0))];
    return { kind: "relayed", messages: [...accepted, ...c.list(1 + c.below(4), message)] };
  }
}
