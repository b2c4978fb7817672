// Goal: every example of the chart starts a node, and the chart fits OpenShift and Argo CD.
// Method: a real node runs with the rendered variables and files. A proxy leads the host names of
// the examples to MinIO and to the emulated key services, and SSL_CERT_FILE trusts their authority.
// @module-tag helm
// @module-tag minio
// @module-tag openssl
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { AwsKmsServer } from "../../src/crypto/kek/aws/testing/server.ts";
import { AzureKeyServer, principal } from "../../src/crypto/kek/azure/testing/server.ts";
import { GcpKmsServer, serviceAccount } from "../../src/crypto/kek/gcp/testing/server.ts";
import { TransitServer } from "../../src/crypto/kek/vault/testing/server.ts";
import { makeCertificate, type TestCertificate } from "../../src/platform/testing/certificate.ts";
import { startProxy } from "../../src/platform/testing/forward-proxy.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { settingNames, settingTable } from "../../src/settings/table.ts";
import { chart, type Manifest, podsOf, preparePod, render, template } from "../support/chart.ts";
import { startMinio } from "../support/minio.ts";
import { startProgram } from "../support/program.ts";
import { Client } from "../support/resp.ts";
import { freePort, runProgram, temporaryFolder } from "../support/server.ts";

const hosts = {
  aws: "kms.eu-west-1.amazonaws.com",
  gcp: "cloudkms.googleapis.com",
  azure: "example.vault.azure.net",
  vault: "vault.example.com",
  s3: "backups.s3.eu-west-1.amazonaws.com",
  ownS3: "s3.example.com",
};

/** @returns the port of each host. */
async function startKeyServices(tls: TestCertificate): Promise<Record<string, number>> {
  const aws = new AwsKmsServer(tls);
  const arn = /arn:aws:kms\S+/.exec(readFileSync(join(chart, "examples/aws.yaml"), "utf8"))?.[0];
  aws.keys.set(String(arn), { ...aws.createKey(), arn: String(arn) });
  const gcp = new GcpKmsServer(tls);
  gcp.createKey();
  const azure = new AzureKeyServer(tls);
  azure.createKey();
  const vault = new TransitServer(tls);
  vault.mount("|transit").handle("POST", "keys", "strongroom", "", {});
  vault.logins.set("strongroom", "token of the pod");
  const ports: Record<string, number> = {};
  for (const [name, server] of Object.entries({ aws, gcp, azure, vault })) {
    onTestFinished(() => server.close());
    ports[hosts[name as keyof typeof hosts]] = (await server.listen()).port;
  }
  // The emulated login service of Azure knows itself only by this address.
  return { ...ports, "127.0.0.1": azure.port };
}

/** The variables that a cloud's workload identity would provide, or their closest equivalents. */
function identitiesIn(top: string, azurePort: number) {
  writeFileSync(join(top, "google.json"), serviceAccount());
  return {
    GOOGLE_APPLICATION_CREDENTIALS: join(top, "google.json"),
    AZURE_AUTHORITY_HOST: `https://127.0.0.1:${azurePort}`,
    AZURE_TENANT_ID: principal.tenant,
    AZURE_CLIENT_ID: principal.client,
    AZURE_CLIENT_SECRET: principal.secret,
  };
}

/** @returns the variables of the example's pod. */
async function prepareExample(name: string): Promise<Record<string, string>> {
  const top = temporaryFolder();
  const tls = makeCertificate(top, ...Object.values(hosts));
  const minio = await startMinio({ tls, domain: "s3.eu-west-1.amazonaws.com" });
  onTestFinished(() => minio.close());
  await minio.bucket({ name: "backups" });
  const { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY } = minio.environment;
  const ports = await startKeyServices(tls);
  const proxy = await startProxy(undefined, (host) => ports[host] ?? minio.port);
  const certificate = { "tls.crt": tls.cert, "tls.key": tls.key };
  const existing = {
    "db-strongroom": { password: "from the hook" },
    "strongroom-password": { password: "own" },
    "strongroom-kek": { kek: randomBytes(32) },
    "strongroom-tls": certificate,
    "strongroom-console-tls": certificate,
    "s3-credentials": { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY },
    "company-ca": { "ca.crt": tls.cert },
  };
  const objects = render("--values", join(chart, "examples", name));
  const pod = preparePod(objects, existing, top);
  if (podsOf(objects).strongroom.automountServiceAccountToken) {
    writeFileSync(join(top, "token"), "token of the pod", { mode: 0o640 });
    pod.STRONGROOM_KEK += `&jwt-file=${top}/token`;
  }
  const inherited = ["AWS_CA_BUNDLE", "NO_PROXY", "no_proxy", "https_proxy"];
  // An example with a proxy must bring its own authority and credentials.
  const ofCloud = { SSL_CERT_FILE: tls.caFile, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY };
  return {
    ...Object.fromEntries(inherited.map((variable) => [variable, ""])),
    ...("HTTPS_PROXY" in pod ? {} : { ...identitiesIn(top, ports[hosts.azure]), ...ofCloud }),
    ...pod,
    HTTPS_PROXY: proxy.address,
  };
}

test.each(readdirSync(join(chart, "examples")))("chart: %s starts a node, twice", async (name) => {
  const environment = await prepareExample(name);
  environment.STRONGROOM_PORT ??= "6380";
  for (const [variable, value] of Object.entries(environment))
    if (/^STRONGROOM_.*PORT$/.test(variable) && value !== "0")
      environment[variable] = String(await freePort());
  const local = ["--bind", "127.0.0.1", "--admin-bind", "127.0.0.1", "--admin-port", "0"];
  const hasBackup = "STRONGROOM_BACKUP" in environment;
  for (const _ of ["new", "again"]) {
    const node = startProgram(["serve", ...local], { environment });
    await until(() => node.output.includes("is ready") || !node.alive);
    expect(node.output).toContain("is ready");
    const isCurrent = async (): Promise<boolean> => {
      const { output } = await runProgram(["status", "--json"], environment);
      return JSON.parse(output).backup?.state === (hasBackup ? "current" : undefined);
    };
    await until(isCurrent, () => node.output);
    node.signal("SIGTERM");
    const { status, output } = await node.ended;
    expect([status, output]).toEqual([0, expect.not.stringContaining('"level":50')]);
  }
});

test("chart: the password follows an edit and a rollback, and a restore asks", async () => {
  const top = temporaryFolder();
  const kek = { kek: randomBytes(32) };
  const port = await freePort();
  const podWith = async (password: string, values = "") => {
    const all = `kek.existingSecret=kek,backup.existingClaim=backup${values}`;
    const secrets = { kek, "db-strongroom": { password } };
    const ports = { STRONGROOM_PORT: String(port), STRONGROOM_ADMIN_PORT: "0" };
    return { ...preparePod(render("--set", all), secrets, top), ...ports };
  };
  /** @returns the passwords that work, or the code of the refusal. */
  const deploy = async (password: string, values?: string): Promise<string> => {
    const node = startProgram(["serve"], { environment: await podWith(password, values) });
    await until(() => node.output.includes("is ready") || !node.alive);
    if (!node.alive) return String(/RESTORE_\w+/.exec(node.output) ?? node.output);
    const client = await Client.open({ port });
    const words = ["one", "two", "new"];
    const replies = await Promise.all(words.map((word) => client.call("AUTH", word).catch(String)));
    await node.stop();
    return words.filter((_, n) => String(replies[n]) === "OK").join();
  };
  for (const password of ["one", "two", "one"]) expect(await deploy(password)).toBe(password);
  const data = `${top}/var/lib/strongroom/data`;
  rmSync(data, { recursive: true });
  const restore = await runProgram(["backup", "restore", "--data-dir", data], await podWith("two"));
  expect(restore.status, restore.output).toBe(0);
  expect(await deploy("new")).toBe("RESTORE_SETTINGS_DIFFER");
  expect(await deploy("new", ",preferSettings=startup")).toBe("new");
});

test("chart: a KEK is replaced through a second Secret, and a certificate renews", async () => {
  const top = temporaryFolder();
  const port = await freePort();
  const [first, renewed] = [1, 2].map(() => makeCertificate(temporaryFolder()));
  const keks = { old: { kek: randomBytes(32) }, next: { kek: randomBytes(32) } };
  const podWith = (values: string, cert = first.cert, key = first.key) => {
    const tls = { "tls.crt": cert, "tls.key": key };
    const secrets = { ...keks, tls, "db-strongroom": { password: "one" } };
    const pod = preparePod(render("--set", `tls.existingSecret=tls,${values}`), secrets, top);
    expect(pod.STRONGROOM_TLS_AUTO_RELOAD_INTERVAL).toBe("10");
    const ports = { STRONGROOM_TLS_PORT: String(port), STRONGROOM_ADMIN_PORT: "0" };
    const local = { STRONGROOM_BIND: "127.0.0.1", STRONGROOM_HEALTH_PORT: "0" };
    return { ...pod, ...ports, ...local, STRONGROOM_TLS_AUTO_RELOAD_INTERVAL: "1" };
  };
  const deploy = async (values: string) => {
    const node = startProgram(["serve"], { environment: podWith(values) });
    await until(() => node.output.includes("is ready") || !node.alive);
    expect(node.output).toContain("is ready");
    return node;
  };
  await (await deploy("kek.existingSecret=old")).stop();
  const both = "kek.existingSecret=old,kek.otherSecrets={next}";
  const during = await deploy(both);
  const [old] =
    /local:\w+/.exec((await runProgram(["keys", "status"], podWith(both))).output) ?? [];
  const by = ["--by", `file:${top}/etc/strongroom/keks/next/kek`, "--yes"];
  const rewrap = await runProgram(["keys", "rewrap", "--replace", `${old}`, ...by], podWith(both));
  expect(rewrap.status, rewrap.output).toBe(0);
  await during.stop();
  // A Secret that is named twice is mounted once.
  const last = "kek.existingSecret=next,kek.otherSecrets={next}";
  const node = await deploy(last);
  const connectWith = async ({ cert }: TestCertificate) => {
    const socket = connect({ port, host: "127.0.0.1", ca: cert });
    await once(socket, "secureConnect").finally(() => socket.destroy());
  };
  podWith(last, renewed.cert);
  await until(() => node.output.includes("the new TLS files were rejected"));
  await connectWith(first);
  expect(node.output).not.toContain("TLS files were reloaded");
  podWith(last, renewed.cert, renewed.key);
  await until(() => node.output.includes("TLS files were reloaded"));
  await connectWith(renewed);
  await node.stop();
});

const cluster = ["--set", "kek.existingSecret=kek,cluster.enabled=true"];

test("chart: rendering is repeatable, and only the hook may create Secrets", () => {
  expect(template(cluster)).toBe(template(cluster));
  const kindsOf = (...flags: string[]) => render(...cluster, ...flags).map(({ kind }) => kind);
  expect(kindsOf()).toContain("Job");
  const own = kindsOf("--set", "auth.existingSecret=a,etcd.tlsSecret=b");
  expect(own.filter((kind) => /Job|Role/.test(kind))).toEqual([]);
});

const groupsOf = (values: string) => render(...cluster, "--set", values);
const setsOf = (objects: Manifest[]): Record<string, Manifest> =>
  Object.fromEntries(
    objects.flatMap((one) => (one.kind === "StatefulSet" ? [[one.metadata.name, one.spec]] : [])),
  );
/** The variables of a StatefulSet's container, without their common prefix. */
const variablesOf = ({ template: { spec } }: Manifest): Manifest =>
  Object.fromEntries(
    spec.containers[0].env.map(({ name, value }: Manifest) => [
      name.replace("STRONGROOM_", ""),
      value,
    ]),
  );

test("chart: another group gets its own etcd, and changes no pod of the existing ones", () => {
  const before = setsOf(groupsOf("cluster.groups=1"));
  const objects = groupsOf("cluster.groups=3,cluster.removedGroups={1}");
  const { "db-strongroom-g2": nodes, "db-strongroom-etcd-g2": etcd, ...kept } = setsOf(objects);
  expect(kept).toEqual(before);
  expect(variablesOf(nodes)).toMatchObject({
    GROUP: "2",
    ETCD: expect.stringMatching(`^https://db-strongroom-etcd-g2-0.${etcd.serviceName}.apps.svc`),
    DIRECTORY_ETCD: variablesOf(before["db-strongroom"]).ETCD,
    DIRECTORY_ETCD_KEY: "/etc/strongroom/directory-etcd/tls.key",
  });
  // Kubernetes cannot evict a pod that two budgets select.
  const budgets = objects.filter(({ kind }) => kind === "PodDisruptionBudget");
  for (const { template: pod } of Object.values(setsOf(objects))) {
    const { labels } = pod.metadata;
    const selecting = budgets.filter(
      ({ spec: { selector } }) =>
        Object.entries(selector.matchLabels).every(([key, value]) => labels[key] === value) &&
        !selector.matchExpressions?.some(({ key }: Manifest) => key in labels),
    );
    expect(selecting).toHaveLength(1);
  }
});

test("chart: only a new installation with several groups starts in cluster mode", () => {
  const modeOf = (objects: Manifest[]) => {
    const { env } = setsOf(objects)["db-strongroom"].template.spec.containers[0];
    const { valueFrom } = env.find(({ name }: Manifest) => name === "STRONGROOM_CLUSTER_ENABLED");
    const { name, key, optional } = valueFrom.configMapKeyRef;
    expect(optional).toBe(true);
    return objects.find(({ metadata }) => metadata.name === name)?.data[key];
  };
  expect(modeOf(groupsOf("cluster.groups=1"))).toBeUndefined();
  expect(modeOf(groupsOf("cluster.groups=2"))).toBe("yes");
});

test("chart: groups can use existing etcds, each with its own certificate", () => {
  const home = "etcd.homes.1.endpoints={https://b:1},etcd.homes.1.tlsSecret=b";
  const values = `cluster.groups=3,etcd.endpoints={https://a:1},${home}`;
  expect(() => groupsOf(values)).toThrow(/Set etcd.tlsSecret, or etcd-ca/);
  const first = `${values},config=etcd-ca /ca.pem`;
  expect(() => groupsOf(first)).toThrow(/or directory-etcd-ca/);
  const second = "env[0].name=STRONGROOM_DIRECTORY_ETCD_CA,env[0].value=/ca.pem";
  const sets = setsOf(groupsOf(`${first},${second}`));
  const found = Object.values(sets).map(variablesOf);
  expect(found.map((one) => [one.ETCD, one.DIRECTORY_ETCD, "ETCD_KEY" in one])).toEqual([
    ["https://a:1", undefined, false],
    ["https://b:1", "https://a:1", true],
    ["https://a:1", undefined, false],
  ]);
  expect(found[1]).not.toHaveProperty("DIRECTORY_ETCD_KEY");
  expect(() => template([...cluster, "--set", home])).toThrow(/names group 1/);
});

test("chart: on OpenShift, no pod asks for an id", () => {
  const idsOf = (...flags: string[]) =>
    Object.values(podsOf(render(...cluster, ...flags))).map(({ securityContext: context }) =>
      [context.runAsNonRoot, context.runAsUser, context.runAsGroup, context.fsGroup].join(),
    );
  const detected = ["--api-versions", "security.openshift.io/v1"];
  expect(idsOf(...detected)).toEqual(Array(3).fill("true,,,"));
  expect(idsOf("--set", "openShift=true")).toEqual(Array(3).fill("true,,,"));
  const chosen = "openShift=false,podSecurityContext.runAsUser=1000680000";
  expect(idsOf(...detected, "--set", chosen)).toEqual(Array(3).fill("true,1000680000,10001,10001"));
});

test("chart: additions reach the nodes' pods, and keep the chart's own settings", () => {
  const values = {
    extraContainers: [{ name: "sidecar" }],
    initContainers: [{ name: "first" }],
    affinity: { nodeAffinity: { own: 1 } },
    topologySpreadConstraints: [{ topologyKey: "zone" }],
    serviceAccount: { create: false, name: "own" },
    commonLabels: { team: "a" },
  };
  const objects = render(...cluster, "--set-json", JSON.stringify(values));
  const { strongroom, etcd } = podsOf(objects);
  expect(strongroom).toMatchObject({
    containers: [{ name: "strongroom" }, { name: "sidecar" }],
    initContainers: values.initContainers,
    affinity: { ...values.affinity, podAntiAffinity: expect.anything() },
    topologySpreadConstraints: [{ topologyKey: "zone", labelSelector: expect.anything() }],
    serviceAccountName: "own",
    automountServiceAccountToken: false,
  });
  expect(etcd.containers).toHaveLength(1);
  for (const { metadata } of objects as Manifest[])
    expect(metadata).toMatchObject({ namespace: "apps", labels: values.commonLabels });
});

test("chart: the sentinel port of a single node announces the name of the Service", () => {
  const { strongroom } = podsOf(render("--values", join(chart, "examples/tls.yaml")));
  const announce = { name: "STRONGROOM_ANNOUNCE", value: "db-strongroom.apps.svc:6380" };
  expect(strongroom.containers[0].env).toContainEqual(announce);
});

test("chart: a node gets 1 GiB unless it asks for less, and its probes start no process", () => {
  const nodeWith = (...flags: string[]) => podsOf(render(...flags)).strongroom.containers[0];
  const sized = (memory: string) => ({ requests: { memory }, limits: { memory } });
  expect(nodeWith("--set", "kek.existingSecret=kek").resources).toMatchObject(sized("1Gi"));
  const small = nodeWith("--values", join(chart, "examples/small.yaml"));
  expect(small.resources).toMatchObject(sized("256Mi"));
  for (const probe of ["startupProbe", "livenessProbe", "readinessProbe"])
    expect(small[probe]).toHaveProperty("httpGet");
});

test("chart: a KEK that the node would refuse fails before the installation", () => {
  expect(() => template(["--set", "kek.services={aws-kms:x}"])).toThrow(/kek.services/);
});

test("chart: `--reuse-values` works with older values, which lack newer keys", () => {
  const { etcd } = podsOf(render(...cluster, "--set", "etcd.survivor=null,kek.otherSecrets=null"));
  expect(etcd).toEqual(podsOf(render(...cluster)).etcd);
});

function renderConfig(config: string): string {
  const file = join(temporaryFolder(), "config");
  writeFileSync(file, config);
  return template(["--set", "kek.existingSecret=kek", "--set-file", `config=${file}`]);
}

test.each([
  ["maxmemory 1gb\n  RequirePass hunter2", "auth.existingSecret"],
  ['{ "port": 1, "requirepass": "hunter2" }', "auth.existingSecret"],
  ["user app on >hunter2 ~*", "auth.aclSecret"],
  [`user app on "#${"ab".repeat(32)}" ~*`, "auth.aclSecret"],
  ['{ "user": [\n"app on >hunter2"] }', "auth.aclSecret"],
  ["masterauth hunter2", "Delete the line"],
  ["etcd https://root:hunter2@etcd:2379", "envFrom"],
  ...settingNames
    .filter((name) => "secret" in settingTable[name])
    .map((name) => [`${name} 'hunter2'`, "Secret"]),
])("chart: the credentials in `%s` are refused", (config, remedy) => {
  expect(() => renderConfig(config)).toThrow(remedy);
  expect(() => renderConfig(config)).not.toThrow("hunter2");
});

test("chart: a config without credentials is accepted, and a change restarts the pods", () => {
  const config = '# requirepass foobared\nrequirepass ""\nuser probe on nopass ~a>b +ping\n';
  const checksumOf = (text: string) => /"checksum\/config":"\w+"/.exec(renderConfig(text))?.[0];
  expect(checksumOf(config)).not.toBe(checksumOf(`${config}maxmemory 1gb\n`));
});

test("chart: users come from the ACL file in a Secret", async () => {
  const port = await freePort();
  const secrets = {
    kek: { kek: randomBytes(32) },
    users: { "users.acl": "user app on >secret ~* +@all\n" },
    "db-strongroom": { password: "own" },
  };
  const objects = render("--set", "kek.existingSecret=kek,auth.aclSecret=users");
  const ports = { STRONGROOM_PORT: String(port), STRONGROOM_HEALTH_PORT: String(await freePort()) };
  const environment = { ...preparePod(objects, secrets, temporaryFolder()), ...ports };
  const node = startProgram(["serve", "--bind", "127.0.0.1", "--admin-port", "0"], { environment });
  await node.untilPrinted("is ready");
  const client = await Client.open({ port });
  expect(String(await client.call("GET", "key").catch(String))).toContain("NOAUTH");
  expect(String(await client.call("AUTH", "app", "secret"))).toBe("OK");
  expect(String(await client.call("AUTH", "own"))).toBe("OK");
  await node.stop();
});
