/**
 * Test helper: a node in memory with an audit log, a Redis server and the audit service.
 * @module
 */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { createContextValues, type HandlerContext } from "@connectrpc/connect";
import { expect, onTestFinished } from "vitest";
import { type AuditAnswer, AuditInquiry } from "../../../../audit/access/answer.ts";
import type { SearchPage } from "../../../../audit/access/findings.ts";
import { AuditLog } from "../../../../audit/log.ts";
import { auditOptions } from "../../../../audit/testing/options.ts";
import type { Volume } from "../../../../audit/volume.ts";
import type { StrongroomNode } from "../../../../node/open.ts";
import { openTestNode, type TestNode } from "../../../../node/testing/harness.ts";
import { MemoryDisk } from "../../../../platform/testing/memory-disk.ts";
import { pause } from "../../../../platform/testing/wait.ts";
import { AuditService } from "../../../../proto/strongroom/admin/v1/audit_pb.ts";
import type { Word } from "../../../../resp/requests.ts";
import { commands } from "../../../../state/commands/table.ts";
import { nodeHost } from "../../../net/host.ts";
import { RedisServer } from "../../../redis/server/server.ts";
import { CallConnection } from "../../data/connection.ts";
import { errorFromWire } from "../../errors.ts";
import { auditHandlers } from "../service.ts";

type Methods = typeof AuditService.method;

export const path = "/audit.jsonl";
const limits = { stringBytesMax: 2 ** 20, totalBytesMax: 2 ** 30, itemsMax: 2 ** 30 };

export class AuditedMachine {
  data = new MemoryDisk();
  readonly disk = new MemoryDisk();
  /** The counts of patterns that the rules have lost. */
  readonly warnings: number[] = [];
  keepMs: number | undefined;
  /** While it is set, the volume answers no call. */
  hang: PromiseWithResolvers<void> | null = null;
  test!: TestNode;
  node!: StrongroomNode;
  log!: AuditLog;
  redis!: RedisServer;

  async start(): Promise<this> {
    const options = auditOptions(this.disk, path, this.keepMs);
    const narrowed = (count: number) => void this.warnings.push(count);
    const log = new AuditLog({ ...options, volume: this.hanging(options.volume), narrowed });
    this.test = await openTestNode(this.data);
    const { node } = this.test;
    log.nodeId = node.status().nodeId;
    log.signWith(node.auditKeys());
    log.note({ event: "node", what: "start" });
    log.followRules();
    await log.confirmRun();
    const host = nodeHost((error) => expect.unreachable(String(error)));
    const redis = new RedisServer({
      engine: node.engine,
      host,
      commands,
      audit: log,
      settings: {},
    });
    onTestFinished(async () => {
      this.hang?.resolve();
      redis.close();
      await node.close();
      await log.close();
    });
    return Object.assign(this, { node, log, redis });
  }

  private hanging(volume: Volume): Volume {
    const get =
      (_: Volume, name: keyof Volume) =>
      async (...args: unknown[]) => {
        await this.hang?.promise;
        return Reflect.apply(volume[name], volume, args);
      };
    return new Proxy(volume, { get });
  }

  async stop(): Promise<void> {
    this.redis.close();
    await this.node.close();
    await this.log.close();
  }

  /** Loses whatever the log has not written, and leaves no last line. */
  async kill(): Promise<void> {
    await this.log.confirmRun();
    const { data, disk } = this;
    const files = disk.list("/").map((name) => [`/${name}`, disk.readFile(`/${name}`)] as const);
    this.data = data.fork({ kind: "dropped" });
    await this.stop();
    for (const [name, bytes] of files) disk.replaceFile(name, bytes);
  }

  /** Creates the user if necessary. */
  async connect(name: string, rules = "~* &* +@all", host = "10.0.0.7"): Promise<CallConnection> {
    const { users } = this.redis;
    if (users.get(name) === undefined)
      await users.set(name, ["on", ">secret", ...rules.split(" ")]);
    return new CallConnection(this.redis, users.get(name)!, `${host}:1`, limits);
  }

  /** Sends a pipeline on a new connection. A string is split at its spaces. */
  async run(name: string, lines: readonly (string | Word[])[], rules?: string, host?: string) {
    const connection = await this.connect(name, rules, host);
    const words = lines.map((line) => (typeof line === "string" ? line.split(" ") : line));
    const replies = await connection.send(words);
    connection.end();
    return replies;
  }

  async call<N extends keyof Methods>(name: N, asked: MessageInitShape<Methods[N]["input"]>) {
    const data = { redis: () => this.redis, auditLog: this.log };
    const method = AuditService.method[name];
    const context = { method, values: createContextValues() } as unknown as HandlerContext;
    const handler = auditHandlers(this.node, data, this.log)[name];
    try {
      const response = await handler(create(method.input, asked) as never, context);
      return response as MessageInitShape<Methods[N]["output"]>;
    } catch (error) {
      throw errorFromWire(error);
    }
  }

  /** Like `audit add`, and waits until the log has recorded the rule. */
  async addRule(keys: string, { users = "*", reads = true, writes = true } = {}): Promise<void> {
    await this.call("changeAuditRule", {
      users: Buffer.from(users),
      keys: [Buffer.from(keys)],
      reads,
      writes,
    });
    await pause(600);
  }

  async who(key: string, sinceMs = 0, publicKeys: string[] = []): Promise<AuditAnswer> {
    const inquiry = new AuditInquiry(sinceMs);
    const { nodeId } = this.log;
    const request = { nodeId, key: Buffer.from(key), sinceMs, publicKeys };
    const next = async (cursor: string) =>
      (await this.call("searchAuditLog", { ...request, cursor })) as SearchPage;
    await inquiry.readNode(nodeId, next, String);
    return inquiry.answer();
  }

  get text(): string {
    return this.disk.readFile(path).toString();
  }

  // biome-ignore lint/suspicious/noExplicitAny: the tests know the fields that they read.
  get lines(): Record<string, any>[] {
    return this.text.split("\n").flatMap((line) => (line === "" ? [] : [JSON.parse(line)]));
  }
}

/** For example, "ada read get ok". */
export const brief = (rows: AuditAnswer["accesses"]): string[] =>
  rows.map(({ user, access, command, result }) => `${user} ${access} ${command} ${result}`).sort();

export const kindsOf = ({ limits }: AuditAnswer): string[] => limits.map(({ kind }) => kind);
