// Goal: an unauthenticated client of the health port learns only whether the node is healthy.
import { expect, onTestFinished, test } from "vitest";
import { serveHealth } from "./health-port.ts";
import { listenerLimits } from "./http-server.ts";

test("health port: it gives no reasons, and serves no other page", async () => {
  const page = (status: number) => async () => ({ status, type: "text/plain", text: "/secret" });
  const pages = {
    "/healthz": page(200),
    "/readyz": page(503),
    "/leaderz": () => Promise.reject(new Error("/secret")),
    "/metrics": page(200),
    "/other": page(200),
  };
  const options = { host: "127.0.0.1", port: 0, metrics: false, limits: listenerLimits };
  const server = await serveHealth({ ...options, pages: () => pages });
  onTestFinished(() => server.close());
  const statuses: number[] = [];
  for (const path of [...Object.keys(pages), "/strongroom.admin.v1.AdminService/GetStatus"]) {
    const response = await fetch(`http://127.0.0.1:${server.port}${path}`);
    expect(await response.text(), path).not.toContain("secret");
    statuses.push(response.status);
  }
  expect(statuses).toEqual([200, 503, 500, 404, 404, 404]);
});
