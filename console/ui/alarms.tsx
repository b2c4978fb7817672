/**
 * Alarms with their remedies.
 * @module
 */
import type { Alarm } from "../api/health.ts";
import { sentence } from "../api/problem.ts";
import { Banner, Prose } from "./layout.tsx";

export function Alarms({ alarms }: { alarms: readonly Alarm[] }) {
  if (alarms.length === 0) return null;
  return (
    <section class="alarms" aria-label="Alarms">
      {alarms.map(({ isCritical, what, todo }) => (
        <Banner key={what} tone={isCritical ? "bad" : "warn"} title={sentence(what)}>
          <Prose text={sentence(todo)} />
        </Banner>
      ))}
    </section>
  );
}
