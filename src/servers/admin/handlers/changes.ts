/**
 * Runs the methods that change something. A change must meet its preconditions, and runs at most
 * once per request id.
 * @module
 */

import type { MessageInitShape } from "@bufbuild/protobuf";
import type { Random } from "../../../base/ports.ts";
import {
  checkPreconditions,
  type GateKind,
  type KeyringFileProbe,
} from "../../../control/preconditions.ts";
import type { AppliedSchema } from "../../../proto/strongroom/admin/v1/admin_pb.ts";
import type { Applied } from "../../../replica/api/key-api.ts";
import type { AdminBackend } from "../backend.ts";
import { wireError } from "../errors.ts";
import { type MutationLimits, Mutations } from "../mutations.ts";

export interface ChangeDeps {
  readonly backend: AdminBackend;
  readonly random: Random;
  readonly probe: KeyringFileProbe;
  readonly limits?: MutationLimits;
}

type AppliedInit = MessageInitShape<typeof AppliedSchema>;

/** A request without protobuf's own fields. */
export interface Mutating {
  readonly $typeName: string;
  readonly requestId: string;
}

/**
 * A request's method and content as a string, without its id. An id is valid for only one such
 * string.
 */
function askedBy(request: Mutating): string {
  const { requestId: _, ...rest } = request;
  return JSON.stringify(rest, (_key, value) =>
    typeof value === "bigint" ? value.toString() : value,
  );
}

export class Changes {
  readonly #deps: ChangeDeps;
  readonly #mutations: Mutations;

  constructor(deps: ChangeDeps) {
    this.#deps = deps;
    this.#mutations = new Mutations(deps.random, deps.limits);
  }

  /** Runs one change. `work` receives the request id. */
  async run<T extends Applied>(
    request: Mutating,
    kind: GateKind | "free",
    work: (requestId: string) => Promise<T>,
  ): Promise<{ readonly applied: AppliedInit; readonly result: T }> {
    let id = "";
    try {
      id = this.#mutations.idOf(request.requestId);
      const result = await this.#mutations.run(id, askedBy(request), async () => {
        const { backend, probe } = this.#deps;
        if (kind !== "free") {
          const { kekConfigured } = backend.keys.capability();
          const { bootstrapped } = backend.keys.keyring();
          await checkPreconditions({ kekConfigured, bootstrapped }, probe, kind);
        }
        return work(id);
      });
      const { appliedIndex, changed } = result;
      return { result, applied: { appliedIndex: BigInt(appliedIndex), changed, requestId: id } };
    } catch (error) {
      throw wireError(error, id);
    }
  }

  /** Runs a change that only affects this node. The response has the applied index at that time. */
  async local<T>(request: Mutating, kind: GateKind | "free", work: () => Promise<T>) {
    const { applied, result } = await this.run(request, kind, async () => {
      const value = await work();
      const { appliedIndex } = this.#deps.backend.keys.keyring();
      return { value, appliedIndex, changed: true };
    });
    return { applied, value: result.value };
  }
}
