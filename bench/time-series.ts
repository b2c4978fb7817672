/**
 * Compares the CPU time of time series with that of streams on one node, and times queries by
 * label. The two alternate in rounds, and the figures include the background work that they cause.
 * @module
 */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { encode, RawClient, type Words } from "./raw-client.ts";
import { closeAll, makeNodes, type Server } from "./servers.ts";

const pipelined = 1000;
const rounds = 5;
const firstTime = 1_700_000_000_000;
const rangeSamples = 1000;

type Make = (n: number) => Words;

const timeOf = (n: number): number => firstTime + n * 1000;
const readingOf = (n: number): string => (20 + ((n * 7919) % 1000) / 100).toFixed(2);
const sample = (key: string, n: number): Words => ["TS.ADD", key, timeOf(n), readingOf(n)];
const entry = (key: string, n: number): Words => ["XADD", key, `${timeOf(n)}-0`, "v", readingOf(n)];

function* pipelines(first: number, count: number, make: Make, size = pipelined) {
  for (let at = first; at < first + count; at += size)
    yield encode(
      Array.from({ length: Math.min(size, first + count - at) }, (_, n) => make(at + n)),
    );
}

class Comparison {
  private readonly server: Server;
  private readonly client: RawClient;

  constructor(server: Server, client: RawClient) {
    this.server = server;
    this.client = client;
  }

  /** @param units - The samples of one command. @param count - The commands of one round. */
  async print(title: string, makers: readonly [Make, Make], count: number, units = 1) {
    const { server, client } = this;
    const seconds = [0, 0];
    for (let round = 0; round < rounds; round++)
      for (const [side, make] of makers.entries()) {
        const requests = [...pipelines(round * count, count, make, units > 1 ? 10 : pipelined)];
        const before = server.cpuSeconds();
        await client.send(requests);
        await server.quiet();
        seconds[side] += server.cpuSeconds() - before;
      }
    const [ours, theirs] = seconds.map((all) => (all * 1e6) / (rounds * count * units));
    const figures = `${ours.toFixed(2)} µs against ${theirs.toFixed(2)} µs`;
    console.log(`  ${title}: ${figures}, or ${(ours / theirs).toFixed(2)} times`);
  }

  async ofOneSeries(size: number): Promise<void> {
    const { client } = this;
    console.log(`\nOne series and one stream of ${size} samples`);
    await client.run(["FLUSHALL"]);
    await client.send(pipelines(0, size, (n) => sample("series", n)));
    await client.send(pipelines(0, size, (n) => entry("stream", n)));
    await this.server.quiet();
    const from = (n: number): number => timeOf((n * 104_729) % (size - rangeSamples + 1));
    const ranges = [
      (n: number) => ["TS.RANGE", "series", from(n), "+", "COUNT", rangeSamples],
      (n: number) => ["XRANGE", "stream", from(n), "+", "COUNT", rangeSamples],
    ] as const;
    await this.print("TS.RANGE against XRANGE, per sample", ranges, 500, rangeSamples);
    // Both keep their size.
    await client.run(["TS.ALTER", "series", "RETENTION", size * 1000]);
    const trimmed = (n: number) => entry("stream", n).toSpliced(2, 0, "MAXLEN", "~", size);
    const adds = [
      (n: number) => sample("series", size + n),
      (n: number) => trimmed(size + n),
    ] as const;
    await this.print("TS.ADD against XADD", adds, 50_000);
  }

  async ofManySeries(count: number): Promise<void> {
    const { client } = this;
    console.log(`\n${count} series and as many streams, which each get one sample in a round`);
    await client.run(["FLUSHALL"]);
    const labels = (n: number) => ["LABELS", "kind", "heat", "room", n % (count / 10)];
    await client.send(pipelines(0, count, (n) => [...sample(`series:${n}`, 0), ...labels(n)]));
    await client.send(pipelines(0, count, (n) => entry(`stream:${n}`, 0)));
    await this.server.quiet();
    const adds = [
      (n: number) => sample(`series:${n % count}`, 1 + n),
      (n: number) => entry(`stream:${n % count}`, 1 + n),
    ] as const;
    await this.print("TS.ADD against XADD", adds, count);
    const times: number[] = [];
    for (let room = 0; room < 200; room++) {
      const began = performance.now();
      await client.run(["TS.MRANGE", "-", "+", "FILTER", "kind=heat", `room=${room}`]);
      times.push(performance.now() - began);
    }
    const [median, slowest] = [100, 199].map((n) => times.toSorted((a, b) => a - b)[n].toFixed(2));
    console.log(`  TS.MRANGE of ten series: ${median} ms in the median, and at most ${slowest} ms`);
  }
}

export async function run(largeSize: number): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "strongroom-bench-"));
  const nodes = await makeNodes(folder, []);
  try {
    const [server] = nodes;
    await server.start();
    using client = await RawClient.connect(server.port);
    const comparison = new Comparison(server, client);
    await comparison.ofOneSeries(rangeSamples);
    await comparison.ofManySeries(100_000);
    await comparison.ofOneSeries(largeSize);
  } finally {
    await closeAll(nodes, folder);
  }
}
