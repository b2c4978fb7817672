/**
 * Builds etcd from its Go modules, and collects their licenses.
 * @module
 */
import { join } from "node:path";
import { licenseTexts } from "../notices.ts";
import { type Arch, cpus, put, ReleaseError, root, run, source } from "./tools.ts";

/** Go would prefer a newer toolchain of the build machine, which the SBOM does not name. */
export const goVersion = /^toolchain go(.+)/m.exec(source("scripts/etcd/go.mod"))?.[1];

/** Prints the name, version and folder of the module of each package that is not ours or Go's. */
const moduleFormat =
  "{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}}\t{{.Dir}}{{end}}{{end}}";

function licenseOf(line: string): string {
  const [name, folder] = line.split("\t");
  const texts = licenseTexts(folder);
  if (texts.length === 0) throw new ReleaseError(`${name} has no license file in ${folder}`);
  return [`==== ${name}`, ...texts].join("\n\n");
}

/**
 * Writes the program and the file ETCD-LICENSES below `top`.
 * @param sources - The folder of the main package in the repository.
 */
export function buildEtcd(arch: Arch, sources: string, top: string, program: string): void {
  const environment = {
    CGO_ENABLED: "0",
    GOOS: "linux",
    GOARCH: cpus[arch].debian,
    GOTOOLCHAIN: `go${goVersion}`,
  };
  const go = (...words: string[]) => run(["go", ...words], join(root, sources), environment).trim();
  go("build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", join(top, program), ".");
  const modules = new Set(go("list", "-buildvcs=false", "-deps", "-f", moduleFormat).split(/\n+/));
  const runtime = `${go("env", "GOVERSION")}\t${go("env", "GOROOT")}`;
  put(join(top, "ETCD-LICENSES"), [runtime, ...[...modules].sort()].map(licenseOf).join("\n\n"));
}
