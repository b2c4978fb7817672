/**
 * Test helper: in-memory KEKs that fail on demand.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { TestKek } from "../../control/testing/world.ts";
import type { KekProvider } from "../../crypto/kek/provider.ts";

/** KEKs by name. A KEK with `gone` refuses permanently. */
export class Providers {
  readonly made = new Map<string, TestKek & { gone?: boolean }>();
  readonly open = async (spec: string): Promise<KekProvider> => {
    const byte = spec.charCodeAt(spec.length - 1);
    const inner = this.made.getOrInsertComputed(spec, () => new TestKek(byte, spec));
    const gone = (): void => {
      if (inner.gone === true) throw new StrongroomError("KEK_DENIED", spec);
      if (inner.down) throw new StrongroomError("KEK_UNAVAILABLE", spec);
    };
    return {
      id: spec,
      provider: "test",
      wrap: async (dek, binding) => {
        gone();
        return inner.wrap(dek, binding);
      },
      unwrap: async (wrapped, binding) => {
        gone();
        return inner.unwrap(wrapped, binding);
      },
      close: () => {},
    };
  };
}
