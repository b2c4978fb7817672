/**
 * Test helper: a forward proxy that sends every request to the loopback, whatever host it names. A
 * client that reaches a made-up host must therefore have used the proxy.
 * @module
 */
import { once } from "node:events";
import { createServer, type IncomingMessage, request as requestHttp } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { type Duplex, pipeline } from "node:stream";
import { onTestFinished } from "vitest";
import { splitAddress } from "../../base/address.ts";

interface ForwardProxy {
  /** `127.0.0.1:PORT`. */
  readonly address: string;
  /** The method and target of each permitted request, such as `CONNECT s3.test:443`. */
  readonly requests: string[];
}

/**
 * The end of the test closes the proxy.
 * @param login - `USER:PASSWORD`; requests without it get status 407.
 * @param portOf - Chooses the port for a tunnel. Default: the requested one.
 */
export async function startProxy(
  login?: string,
  portOf?: (host: string) => number,
): Promise<ForwardProxy> {
  const requests: string[] = [];
  const tunnels = new Set<Duplex>();
  const admits = ({ method, url, headers }: IncomingMessage): boolean => {
    const expected = login && `Basic ${Buffer.from(login).toString("base64")}`;
    if (headers["proxy-authorization"] !== expected) return false;
    requests.push(`${method} ${url}`);
    return true;
  };
  const server = createServer((request, response) => {
    if (!admits(request)) return void response.writeHead(407).end();
    const { port, pathname, search } = new URL(request.url ?? "");
    const { method, headers } = request;
    const options = { host: "127.0.0.1", port, path: pathname + search, method, headers };
    const onward = requestHttp({ ...options, agent: false }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
    );
    pipeline(request, onward, () => {});
  });
  server.on("connect", (request: IncomingMessage, socket: Duplex) => {
    tunnels.add(socket.on("error", () => {}));
    if (!admits(request)) return void socket.end("HTTP/1.1 407 Log in\r\n\r\n");
    const { host, port } = splitAddress(request.url ?? "");
    const onward = connect(portOf?.(host) ?? port, "127.0.0.1");
    socket.write("HTTP/1.1 200 Connected\r\n\r\n");
    pipeline(socket, onward, socket, () => {});
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    for (const socket of tunnels) socket.destroy();
    server.close().closeAllConnections();
  });
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, requests };
}
