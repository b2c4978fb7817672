/**
 * Builds the native addon for glibc 2.28, which is also the oldest that Node.js 24 supports. The
 * headers and libraries of that glibc come from conda-forge.
 * @module
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { type Arch, cpus, type Release, root, run } from "./tools.ts";

export const compilerOf = (arch: Arch): string => `${cpus[arch].gnu}-linux-gnu-gcc`;

/** @returns the path of the addon. */
export function buildAddon({ work }: Release, arch: Arch): string {
  const output = join(work, `linux-${arch}.node`);
  if (existsSync(output)) return output;
  const { conda, gnu } = cpus[arch];
  run(["sh", "scripts/conda.sh", `sysroot_${conda}=2.28`]);
  const sysroot = join(root, ".conda", `sysroot_${conda}`, `${gnu}-conda-linux-gnu/sysroot`);
  // Debian's cross compilers search their own glibc before the one in --sysroot.
  const own = run([compilerOf(arch), "-print-file-name=include"]).trim();
  const headers = ["-nostdinc", "-isystem", own, "-isystem", `${sysroot}/usr/include`];
  const libraries = [`-B${sysroot}/usr/lib64`, `-L${sysroot}/usr/lib64`, `-L${sysroot}/lib64`];
  const flags = [`--sysroot=${sysroot}`, ...headers, ...libraries, "-pthread", "-ldl", "-s"];
  run([process.execPath, "native/build.mjs", "--release", output, compilerOf(arch), ...flags]);
  return output;
}
