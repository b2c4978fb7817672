// Goal: the console works behind nginx, with the configuration from the documentation.
// Method: Chromium visits a real node through a real nginx that terminates TLS.
// @module-tag chromium
// @module-tag nginx
// @module-tag openssl
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { stateFolderOf } from "../../src/node/state-directory.ts";
import { makeCertificate } from "../../src/platform/testing/certificate.ts";
import { tokenFile } from "../../src/servers/admin/run-file.ts";
import { adminUrl, Visitor } from "../support/browser.ts";
import { startDaemon } from "../support/daemon.ts";
import { freePort, root, runProgram, Server, stateDir } from "../support/server.ts";

const page = readFileSync(join(root, "docs/operations/console.md"), "utf8");
const documented = /```nginx\n(.*?)```/s.exec(page)?.[1] ?? "";

async function startNginx({ folder, dataDir }: Server, port: number, location: string) {
  const { caFile, keyFile } = makeCertificate(folder, "ops.localhost");
  const kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  const config = `daemon off; master_process off; pid pid; events {}
    http { access_log off; ${kinds.map((kind) => `${kind}_temp_path ${kind};`).join(" ")}
      server { listen 127.0.0.1:${port} ssl;
        ssl_certificate ${caFile}; ssl_certificate_key ${keyFile};
        ${location.replaceAll("http://127.0.0.1:6381", adminUrl(dataDir))} } }`;
  writeFileSync(join(folder, "nginx.conf"), config);
  await startDaemon(["/usr/sbin/nginx", "-e", "stderr", "-p", folder, "-c", "nginx.conf"], port);
  return caFile;
}

test.each([
  ["as documented", "/db", documented],
  ["with its defaults, removing the path", "/a/b", "location /a/b/ { proxy_pass UP/; }"],
  ["at the root", "", "location / { proxy_pass UP; proxy_set_header Host $host; }"],
])("console: works behind nginx %s", async (_, path, location) => {
  const port = await freePort();
  const url = `https://ops.localhost:${port}${path}`;
  const server = await new Server({ password: "secret", flags: ["--admin-url", url] }).start();
  onTestFinished(() => server.kill());
  const caFile = await startNginx(server, port, location.replace("UP", "http://127.0.0.1:6381"));
  const client = await server.client();
  await client.call("SET", "greeting", "hello").finally(() => client.close());

  const [link] = (await server.run("console", "--no-open")).output.split("\n");
  expect(link).toContain(`${url}/#token=`);
  const operator = await Visitor.at(link);
  await operator.go("Encryption");
  await operator.page.reload();
  await operator.go("Data");
  await operator.logIn("default", "secret");
  await operator.sees("greeting");
  const cookies = await operator.page.context().cookies();
  expect(cookies).toMatchObject([{ secure: true, path: new URL(operator.page.url()).pathname }]);
  expect(await operator.page.evaluate("document.images[0].naturalWidth")).toBeGreaterThan(0);

  const user = await Visitor.at(url);
  await user.logIn("default", "secret");
  await user.press("Log out");
  await user.sees("Log in as an ACL user");
  expect(user.page.url()).toBe(`${url}/`);
  expect(await user.page.getByText("Your session has ended").count()).toBe(0);
  expect([...operator.faults, ...user.faults]).toEqual([]);
  expect((await user.page.goto(`${url}/docs`))?.status()).toBe(200);
  expect(user.page.url()).toBe(`${url}/docs/`);
  expect((await user.page.goto(`${url}/metrics`))?.status()).toBe(401);

  const token = tokenFile(stateFolderOf(stateDir, server.dataDir));
  const target = ["--url", `https://127.0.0.1:${port}${path}`, "--token-file", token];
  const listed = await runProgram(["keys", "status", ...target], { SSL_CERT_FILE: caFile });
  expect(listed).toMatchObject({ status: 0, output: expect.stringContaining("storage") });
});
