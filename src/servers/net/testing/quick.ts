/**
 * An in-memory engine that applies writes at the end of the event loop tick.
 * @module
 */
import type { WriteOutcome } from "../../../replica/api/engine-api.ts";
import { FakeEngine } from "../../redis/testing/fake.ts";

export class QuickEngine extends FakeEngine {
  private scheduled = false;

  override write(...args: Parameters<FakeEngine["write"]>): WriteOutcome {
    const outcome = super.write(...args);
    this.soon();
    return outcome;
  }
  override exec(...args: Parameters<FakeEngine["exec"]>): WriteOutcome {
    const outcome = super.exec(...args);
    this.soon();
    return outcome;
  }
  private soon(): void {
    if (this.scheduled) return;
    this.scheduled = true;
    setImmediate(() => {
      this.scheduled = false;
      this.apply();
    });
  }
}
