// Goal: a client receives a refusal, not a connection reset, if it is still sending its request.
// It cannot make further requests on that connection.
import { once } from "node:events";
import { connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { pause } from "../../platform/testing/wait.ts";
import { listenerLimits, openHttpServer } from "./http-server.ts";

test.for([
  ["unauthenticated", "the body"],
  ["operator", "the body"],
  ["unauthenticated", "a timeout"],
] as const)("early response: the connection of %s ends only after %s", async ([access, cause]) => {
  const server = await openHttpServer(
    (_request, response) => {
      response.end("refused");
      return access;
    },
    { host: "127.0.0.1", port: 0 },
    { ...listenerLimits, requestMsMax: cause === "a timeout" ? 5000 : 3_600_000 },
  );
  onTestFinished(() => server.close());
  const socket = connect(server.port, "127.0.0.1");
  const ended = once(socket, "end");
  socket.write("POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 2\r\n\r\n");
  expect(String(await once(socket, "data"))).toContain("refused");
  if (cause === "the body") {
    await pause(50);
    expect(socket.readableEnded).toBe(false);
    socket.write("{}");
  }
  await ended;
});

test.for([
  ["unauthenticated", 1],
  ["anonymous", 1],
  ["operator", 100],
] as const)("pipelining: as %s, %i of 100 requests are processed", async ([access, expected]) => {
  let processed = 0;
  const server = await openHttpServer(
    (_request, response) => {
      processed++;
      response.end();
      return access;
    },
    { host: "127.0.0.1", port: 0 },
  );
  onTestFinished(() => server.close());
  const socket = connect(server.port, "127.0.0.1").resume();
  socket.end("GET / HTTP/1.1\r\nHost: a\r\n\r\n".repeat(100));
  await once(socket, "close");
  expect(processed).toBe(expected);
});
