/**
 * Compares a source's `ts-*` settings with the fixed values of the target. Hazard: the replication
 * stream has only the options that a client gave, and a replica adds its own defaults and automatic
 * rules. Unless the settings are known to be equal, a new series is read from the source instead.
 * @module
 */
import { hasFixedValue, seriesParameters } from "../state/commands/value-types/parameters.ts";
import { RedisClient } from "./client.ts";
import { type Findings, quoted } from "./findings.ts";
import { fieldOf } from "./scan/source.ts";
import { locate, type Shard, withClient } from "./shards.ts";

/** Sets `findings.rereadsNewSeries`, and warns of each setting that differs. */
export async function compareSeriesSettings(
  source: Pick<RedisClient, "exchange">,
  findings: Findings,
): Promise<void> {
  // A service may hide CONFIG, and before Redis 8 these settings are arguments of the module.
  const [reply] = await source.exchange([["CONFIG", "GET", "ts-*"]]);
  for (const parameter of seriesParameters) {
    const found = fieldOf(reply, parameter.name);
    if (found !== undefined && hasFixedValue(parameter, String(found))) continue;
    findings.rereadsNewSeries = true;
    if (found !== undefined)
      findings.mention(
        `warning: the source has ${parameter.name} ${quoted(Buffer.from(String(found)))}, ` +
          `which does not apply in the target, because ${parameter.advice}`,
      );
  }
}

/** @throws IMPORT_SOURCE_FAILED */
export async function readSeriesSettings(masters: readonly Shard[], findings: Findings) {
  for (const master of masters) {
    const opening = RedisClient.open(await locate(master, "source"), "source");
    await withClient(opening, (client) => compareSeriesSettings(client, findings));
  }
}
