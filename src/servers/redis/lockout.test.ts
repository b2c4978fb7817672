// Goal: whoever keeps others from being served leaves a trace in the audit log.
import { expect, test, vi } from "vitest";
import { PendingAudit } from "./audit.ts";
import { FakeServer } from "./testing/fake.ts";

test("audit: commands that end or hold up other clients are recorded", () => {
  const server = new FakeServer();
  const begins = vi.spyOn(server.redis.audit, "begins");
  const client = server.connect();
  for (const line of ["client pause 0", "client kill id 99", "client kill type pubsub"]) {
    client.call(line);
    expect(begins.mock.results.at(-1)?.value, line).toBeInstanceOf(PendingAudit);
  }
  client.call("client id");
  expect(begins.mock.results.at(-1)?.value).toBeNull();
});
