/**
 * Alarms with their remedies. One cause often raises many alarms, so only the first few are
 * expanded.
 * @module
 */
import type { Alarm } from "../api/health.ts";
import { sentence } from "../api/problem.ts";
import { plural } from "./format.ts";
import { Banner, Prose } from "./layout.tsx";

const openMax = 3;

export function Alarms({ alarms }: { alarms: readonly Alarm[] }) {
  if (alarms.length === 0) return null;
  const banners = alarms.map(({ isCritical, what, todo, risk }) => (
    <Banner key={what} tone={isCritical ? "bad" : "warn"} title={sentence(what)}>
      <Prose text={sentence(todo)} />
      {risk !== "" && <Prose text={` If this is intended, set \`--accept-risk ${risk}\`.`} />}
    </Banner>
  ));
  return (
    <section class="alarms" aria-label="Alarms">
      {banners.slice(0, openMax)}
      {banners.length > openMax && (
        <details>
          <summary>{plural(banners.length - openMax, "more alarm")}</summary>
          <div class="alarms">{banners.slice(openMax)}</div>
        </details>
      )}
    </section>
  );
}
