/**
 * Finds out whether an etcd lets this node do everything that it needs to. Hazard: the log retries
 * failed requests silently, which is right for an outage but hides a refusal. Without the role
 * `root`, for example, nothing is ever compacted, and etcd fills up hours or weeks later.
 * @module
 */
import { StrongroomError } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports.ts";
import { GrpcError, grpcStatus } from "../../../../platform/net/grpc.ts";
import { type EtcdServers, isDenied, isLoginOff } from "./channel.ts";
import { atMember } from "./maintenance.ts";
import { MessageWriter } from "./protobuf.ts";
import { method } from "./requests.ts";

const timeoutMs = 5000;
const responseBytesMax = 1 << 20;
/** Longer than the interval between compactions, so that a repeated refusal stays reported. */
const rememberedMs = 45_000;

export class AccessCheck {
  /** The servers for all channels to this etcd, which then report their refusals here. */
  readonly servers: EtcdServers;
  private readonly setting: string;
  private readonly clock: Pick<Clock, "monotonicMs">;
  /** True if etcd has confirmed the user's role, and has denied nothing since. */
  private isConfirmed = false;
  private denial: StrongroomError | null = null;
  private refusal: { readonly detail: string; readonly untilMs: number } | null = null;

  /** @param setting - The name of the setting with this etcd's addresses. */
  constructor(setting: string, servers: EtcdServers, clock: Pick<Clock, "monotonicMs">) {
    this.setting = setting;
    this.clock = clock;
    this.servers = { ...servers, refused: (path, error) => this.note(path, error) };
  }

  private note(path: string, error: GrpcError): void {
    if (isDenied(error) || isLoginOff(error)) this.isConfirmed = false;
    else {
      const detail = `--${this.setting}, ${path}: ${error.message}`;
      this.refusal = { detail, untilMs: this.clock.monotonicMs() + rememberedMs };
    }
  }

  /**
   * Sends no request while all is well. An etcd that does not respond is reported elsewhere.
   * @throws LOG_ACCESS_DENIED, LOG_MAINTENANCE_DENIED, LOG_LOGIN_UNUSED, LOG_ETCD_LIMIT.
   */
  async run(): Promise<void> {
    if (!this.isConfirmed) await this.confirm();
    if (this.denial !== null) throw this.denial;
    if (this.refusal !== null && this.clock.monotonicMs() < this.refusal.untilMs)
      throw new StrongroomError("LOG_ETCD_LIMIT", this.refusal.detail);
  }

  /** Listing the roles changes nothing, and needs the role `root` in every version of etcd. */
  private async confirm(): Promise<void> {
    const refusals: GrpcError[] = [];
    const refused = (_: string, error: GrpcError): void => void refusals.push(error);
    const servers = { ...this.servers, responseBytesMax, refused };
    for (const endpoint of servers.endpoints) {
      const answer = await atMember(servers, endpoint, (channel) =>
        channel.call(method.roles, new MessageWriter(), timeoutMs),
      );
      if (answer instanceof GrpcError && refusals.length === 0) continue;
      this.isConfirmed = refusals.length === 0;
      this.denial = this.isConfirmed ? null : this.explain(refusals[0]);
      return;
    }
  }

  private explain(error: GrpcError): StrongroomError {
    const where = `--${this.setting}`;
    if (isLoginOff(error)) return new StrongroomError("LOG_LOGIN_UNUSED", where);
    if (error.status === grpcStatus.permissionDenied)
      return new StrongroomError("LOG_MAINTENANCE_DENIED", where);
    return new StrongroomError("LOG_ACCESS_DENIED", `${where}: ${error.message}`);
  }
}
