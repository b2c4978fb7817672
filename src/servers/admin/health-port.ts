/**
 * The health port answers probes from other machines without credentials. Hazard: anyone can
 * connect, so the responses omit the reasons, which may mention paths and KEKs, and the admin
 * service is not reachable here.
 * @module
 */
import { type HttpLimits, type HttpServer, openHttpServer } from "./http-server.ts";
import { type Page, type Pages, pageOf, sendPage } from "./pages.ts";

export interface HealthPortOptions {
  readonly host: string;
  readonly port: number;
  /** Whether `/metrics` is also served. */
  readonly metrics: boolean;
  readonly limits: HttpLimits;
  /** The admin port's current pages. */
  readonly pages: () => Pages;
  /** Where the operator finds the reason for a failed check. Default: `strongroom status`. */
  readonly reasonIn?: string;
}

const checks = ["/healthz", "/readyz", "/leaderz"];

const plain = (status: number, text: string): Page => ({
  status,
  type: "text/plain; charset=utf-8",
  text: `${text}\n`,
});

async function answer(options: HealthPortOptions, path: string, method: string): Promise<Page> {
  const isMetrics = options.metrics && path === "/metrics";
  const render = isMetrics || checks.includes(path) ? pageOf(options.pages(), path) : null;
  if (render === null) return plain(404, `this port serves only ${checks.join(", ")}`);
  const page = await render(method);
  if (page.status === 200) return isMetrics ? page : plain(200, "ok");
  const { reasonIn = "`strongroom status`" } = options;
  return page.status === 503 ? plain(503, `not ok; ${reasonIn} gives the reason`) : page;
}

/** @throws SERVER_LISTEN_FAILED. */
export function serveHealth(options: HealthPortOptions): Promise<HttpServer> {
  const { host, port, limits } = options;
  return openHttpServer(
    (request, response) => {
      response.on("error", () => {});
      answer(options, (request.url ?? "").split("?", 1)[0], request.method ?? "").then(
        (page) => sendPage(response, page),
        () => sendPage(response, plain(500, "the check failed")),
      );
      return "unauthenticated";
    },
    { host, port, name: "health port" },
    limits,
  );
}
