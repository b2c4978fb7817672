/**
 * An in-memory engine that applies writes at the end of the event loop tick.
 * @module
 */
import { FakeEngine } from "../../redis/testing/fake.ts";

export class QuickEngine extends FakeEngine {
  private scheduled = false;

  override write(...args: Parameters<FakeEngine["write"]>): void {
    super.write(...args);
    this.soon();
  }
  override exec(...args: Parameters<FakeEngine["exec"]>): void {
    super.exec(...args);
    this.soon();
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
