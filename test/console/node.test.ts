// Goal: the console of a single node shows the truth, does what it offers, and lets no stranger in.
// Method: Chromium drives the pages of one real node.
// @module-tag chromium
import { beforeAll, expect, test } from "vitest";
import { adminUrl, Visitor } from "../support/browser.ts";
import { Server } from "../support/server.ts";

const server = new Server();
beforeAll(() => server.start().then(() => {}));

test("console: the printed address logs an operator in, once", async () => {
  const { output } = await server.run("console", "--no-open");
  const [url] = /http\S+/.exec(output) ?? [""];
  const first = await Visitor.at(url);
  await first.sees("serving");
  expect(first.page.url()).not.toContain("token");
  await first.inspect("overview");
  const second = await Visitor.at(url);
  await second.sees("CONSOLE_TOKEN_INVALID");
  await second.inspect("login");
});

test("console: the session of a user ends with the user", async () => {
  const client = await server.client();
  await client.call("ACL", "SETUSER", "ann", "on", ">secret", "+info");
  const ann = await Visitor.at(adminUrl(server.dataDir));
  await ann.logIn("ann", "secret");
  await ann.sees("serving");
  await client.call("ACL", "DELUSER", "ann");
  await ann.sees("Your session has ended.");
  client.close();
});
