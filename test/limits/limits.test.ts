// Goal: a node with 1 GiB survives every documented limit, alone and in
// pairs, and starts again afterwards.
// Method: the long run tries every pair. The short run tries each limit, and a sample of the pairs.
import { expect, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import { clientLoads, dataLoads, searchLoads } from "./loads.ts";
import { requests } from "./requests.ts";
import { fillAll, openContainer, restart, run } from "./steps.ts";

const clients = Object.entries(clientLoads);
const longRun = { timeout: sized(900_000, 3_600_000) };

test("1 GiB: each request fits alone", longRun, async () => {
  const node = await openContainer(1024);
  for (const request of requests) {
    expect.soft(await run(node, request), request.name).toMatch(request.reply);
    await node.check(request.name);
    if (sized(request.isLargeEntry === true, true)) await restart(node, request.name);
  }
});

test("1 GiB: a pipeline of writes gets 2 GB of replies", longRun, async () => {
  const node = await openContainer(1024);
  const replies = await node.send(Array(2000).fill(["GETEX", "mebibyte", "PERSIST"]));
  expect(replies).not.toMatch(/-ERR|closed/);
  await node.check("a long pipeline");
});

test.for([
  { name: "data", first: dataLoads, second: sized({}, searchLoads), half: 0 },
  { name: "search", first: searchLoads, second: sized({}, dataLoads), half: 1 },
])(
  "1 GiB: each request and load fits beside full $name",
  longRun,
  async ({ first, second, half }) => {
    const node = await openContainer(1024);
    await fillAll(node, first);
    for (const request of requests.filter((_, n) => sized(n % 4 === half, true))) {
      expect.soft(await run(node, request), request.name).toMatch(request.reply);
      await node.check(request.name);
    }
    for (const [name, fill] of clients.filter((_, n) => sized(n % 2 === half, true))) {
      await fillAll(node, { [name]: fill });
      node.disconnect();
    }
    await fillAll(node, second);
    await restart(node, "all loads");
  },
);

// From here on, the node may refuse one of the two, so the replies do not matter.
test("1 GiB: a client load fits beside a request, and beside another one", longRun, async () => {
  const node = await openContainer(1024);
  for (const [n, [name, fill]] of clients.entries()) {
    await fill(node);
    await node.check(name);
    for (const request of requests.filter((_, at) => sized(at === 2 * n, true))) {
      await run(node, request);
      await node.check(`${name} and ${request.name}`);
    }
    for (const [other, fillOther] of clients.slice(n + 1, sized(Math.min(n + 2, 3), undefined))) {
      await fillOther(node);
      await node.check(`${name} and ${other}`);
      node.disconnect();
      if (sized(false, true)) await fill(node);
    }
    node.disconnect();
  }
  await restart(node, "the client loads");
});

test("1 GiB: two requests fit at the same time", longRun, async () => {
  const node = await openContainer(1024);
  for (const [n, one] of requests.entries())
    for (const other of requests
      .slice(n)
      .filter((_, at) => sized(at === 2 && n % 12 === 3, true))) {
      await Promise.all([run(node, one), run(node, other, "other")]);
      await node.check(`${one.name} and ${other.name}`);
    }
  await restart(node, "the requests");
});
