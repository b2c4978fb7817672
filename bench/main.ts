/**
 * `npm run bench`: compares Strongroom with Valkey on this machine. README.md in this folder
 * lists the parts and the options.
 * @module
 */
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { applicationKeys } from "./application-loads.ts";
import { compareApplications } from "./applications.ts";
import { chart, type Panel } from "./chart.ts";
import { compareFewClients } from "./few-clients.ts";
import { measureInterfaces } from "./interfaces.ts";
import { lockstep } from "./lockstep.ts";
import type { CompareOptions } from "./servers.ts";
import { compareSize, sizeSteps } from "./size.ts";
import { sweep } from "./sweep.ts";
import { sizes } from "./sweep-data.ts";

const { values } = parseArgs({
  options: {
    keys: { type: "string", multiple: true },
    "value-bytes": { type: "string", multiple: true, default: ["300"] },
    port: { type: "string", default: "9300" },
    rounds: { type: "string", default: "3" },
    nodes: { type: "string", multiple: true, default: ["1", "3"] },
    rate: { type: "string", default: "1000" },
    megabytes: { type: "string", default: "1000" },
    only: { type: "string" },
    seconds: { type: "string" },
    together: { type: "boolean", default: false },
    "leader-only": { type: "boolean", default: false },
    audited: { type: "boolean", default: false },
    "cache-bytes": { type: "string" },
    pipeline: { type: "string", default: "1" },
    slices: { type: "string", default: "15" },
    "sync-us": { type: "string", default: "0" },
    plain: { type: "boolean", default: false },
    production: { type: "boolean", default: false },
    free: { type: "boolean", default: false },
    mean: { type: "boolean", default: false },
    size: { type: "string" },
    samples: { type: "string" },
    chart: { type: "string" },
    texts: { type: "string" },
    documents: { type: "string", multiple: true },
    "without-redis": { type: "boolean", default: false },
    beside: { type: "string", multiple: true, default: [] },
    load: { type: "string", multiple: true, default: [] },
  },
});
const beside = values.beside.map((checkout) => resolve(checkout));
const keyCounts = values.keys ?? ["1000000"];
const options: CompareOptions = {
  rounds: Number(values.rounds),
  seconds: Number(values.seconds ?? 3),
  names: values.load,
  beside,
};
const patterns = values.load.map((text) => text.toLowerCase());
const selection = {
  beside,
  sizes: sizes.filter(({ name }) => name === (values.size ?? name)),
  isChosen: (title: string): boolean =>
    patterns.length === 0 || patterns.some((pattern) => title.toLowerCase().includes(pattern)),
};
if (selection.sizes.length === 0) throw new Error("--size must be small or large");
const parts: Record<string, () => Promise<unknown> | unknown> = {
  lockstep: () =>
    lockstep({
      beside,
      names: values.load,
      keys: Number(values.keys?.[0] ?? applicationKeys),
      pipeline: Number(values.pipeline),
      slices: Number(values.slices),
      hasTls: !values.plain,
      isProduction: values.production,
      isFree: values.free,
      isMean: values.mean,
      syncUs: Number(values["sync-us"]),
      cacheBytes: values["cache-bytes"],
    }),
  sweep: () => sweep(selection),
  interfaces: () => measureInterfaces({ ...selection, rounds: options.rounds }),
  applications: async () => {
    const own = {
      seconds: Number(values.seconds ?? 1),
      rate: Number(values.rate),
      together: values.together,
      audited: values.audited,
      leaderOnly: values["leader-only"],
    };
    const panels: Panel[] = [];
    for (const nodes of values.nodes) {
      const ratios = await compareApplications(Number(nodes), { ...options, ...own });
      panels.push({ title: nodes === "1" ? "One node" : `${nodes} nodes`, ratios });
    }
    if (values.chart !== undefined) writeFileSync(values.chart, chart(panels));
  },
  "few-clients": async () => {
    const seconds = Number(values.seconds ?? 0.5);
    for (const nodes of values.nodes)
      await compareFewClients(Number(nodes), { ...options, seconds });
  },
};
if (values.only === "size")
  for (const keys of keyCounts)
    for (const valueBytes of values["value-bytes"])
      await compareSize({
        keys: Number(keys),
        valueBytes: Number(valueBytes),
        cacheBytes: values["cache-bytes"] ?? "256mb",
        steps: values.load.length > 0 ? values.load : sizeSteps,
        beside,
        hasValkey: !values["without-redis"],
        port: Number(values.port),
      });
else if (values.only === "scale")
  await (await import("./scale.ts")).run(Number(values.seconds ?? 10));
else if (values.only === "backup")
  await (await import("./backup.ts")).run(Number(values.megabytes), Number(values.rounds));
else if (values.only === "standby")
  await (await import("./standby.ts")).run(Number(keyCounts[0]), Number(values.seconds ?? 600));
else if (values.only === "queues")
  await (await import("./queues.ts")).run(options.rounds, Number(values.seconds ?? 2));
else if (values.only === "bloom") await (await import("./bloom.ts")).run(beside);
else if (values.only === "time-series")
  await (await import("./time-series.ts")).run(Number(values.samples ?? 10_000_000));
else if (values.only === "eviction") await (await import("./eviction.ts")).run();
else if (values.only === "small") await (await import("./small.ts")).compareSmall(options);
else if (values.only === "kvrocks")
  await (await import("./kvrocks.ts")).compareKvrocks(Number(keyCounts[0]), options);
else if (values.only === "recall") {
  if (values.texts === undefined) throw new Error("--texts must name a file with a text per line");
  const counts = values.documents?.map(Number) ?? [10_001, 30_000, 100_000];
  await (await import("./recall.ts")).measureRecall(values.texts, counts);
} else if (values.only === "search") {
  const { measureQueries } = await import("./search.ts");
  for (const count of values.documents ?? [100_000, 1_000_000])
    await measureQueries(Number(count), !values["without-redis"]);
} else if (values.only === undefined) {
  if (values.load.length > 0) throw new Error("--load needs --only, which selects its benchmark");
  for (const run of Object.values(parts)) await run();
} else if (values.only in parts) await parts[values.only]();
else throw new Error(`there is no benchmark named ${values.only}; bench/README.md lists them`);
