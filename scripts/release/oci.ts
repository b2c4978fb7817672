/**
 * Writes a single-layer image as an archive: an OCI image layout (OCI Image Format 1.1), with the
 * `manifest.json` of `docker save` beside it. Docker, podman and containerd load it. No container
 * engine and no emulator is needed to build it.
 * @module
 */
import { mkdirSync, renameSync, statSync } from "node:fs";
import { join } from "node:path";
import { type Arch, archive, cpus, put, type Release, run, sha256Of } from "./tools.ts";

/** The user and group of the containers. */
export const userId = 10_001;

interface Image {
  /** Without a registry and a tag. */
  readonly name: string;
  readonly arch: Arch;
  /** The root of the file system. */
  readonly folder: string;
  /** The folders of the volumes, without the first slash. They belong to `userId`. */
  readonly volumes: readonly string[];
  /** The field `config` of the image's configuration. */
  readonly config: object;
}

/** Uses Docker's media types, because the OCI format has no health check. */
const types = {
  manifest: "application/vnd.docker.distribution.manifest.v2+json",
  config: "application/vnd.docker.container.image.v1+json",
  layer: "application/vnd.docker.image.rootfs.diff.tar.gzip",
};

function writeLayer(release: Release, { folder, volumes }: Image, path: string): void {
  const members = volumes.map((volume) => `./${volume}`);
  for (const volume of volumes) mkdirSync(join(folder, volume), { recursive: true, mode: 0o755 });
  archive(release, path, folder, ...members.map((member) => `--exclude=${member}`), ".");
  // A new volume inherits this mode, which lets `--user` choose any id. The servers keep their
  // files in private subdirectories.
  const owner = [`--owner=${userId}`, `--group=${userId}`, "--numeric-owner", "--mode=1777"];
  run(["tar", "-rf", path, ...owner, `--mtime=@${release.timeS}`, "-C", folder, ...members]);
}

export function writeImage(release: Release, image: Image): void {
  const { name, arch } = image;
  const top = join(release.work, `${name}-${arch}-layout`);
  const partial = join(top, "partial");
  mkdirSync(join(top, "blobs/sha256"), { recursive: true });
  const blob = (mediaType: string, path: string) => {
    const hex = sha256Of(path);
    const { size } = statSync(path);
    renameSync(path, join(top, "blobs/sha256", hex));
    return { mediaType, digest: `sha256:${hex}`, size };
  };
  const json = (mediaType: string, value: object) => {
    put(partial, JSON.stringify(value));
    return blob(mediaType, partial);
  };
  writeLayer(release, image, partial);
  const rootfs = { type: "layers", diff_ids: [`sha256:${sha256Of(partial)}`] };
  run(["gzip", "-n", partial]);
  const layer = blob(types.layer, `${partial}.gz`);
  const platform = { architecture: cpus[arch].debian, os: "linux" };
  const created = new Date(release.timeS * 1000).toISOString();
  const Labels = { "org.opencontainers.image.version": release.version };
  const Volumes = Object.fromEntries(image.volumes.map((volume) => [`/${volume}`, {}]));
  const own = { User: `${userId}:${userId}`, Volumes, Labels };
  const content = { ...platform, created, rootfs, history: [{ created }] };
  const config = json(types.config, { ...content, config: { ...own, ...image.config } });
  const mediaType = types.manifest;
  const manifest = json(mediaType, { schemaVersion: 2, mediaType, config, layers: [layer] });
  const tag = `localhost/${name}:${release.version}`;
  const annotations = { "io.containerd.image.name": tag, "org.opencontainers.image.ref.name": tag };
  const pathOf = ({ digest }: { digest: string }) => `blobs/${digest.replace(":", "/")}`;
  const files = {
    "oci-layout": { imageLayoutVersion: "1.0.0" },
    "index.json": { schemaVersion: 2, manifests: [{ ...manifest, platform, annotations }] },
    "manifest.json": [{ Config: pathOf(config), RepoTags: [tag], Layers: [pathOf(layer)] }],
  };
  for (const [file, value] of Object.entries(files)) put(join(top, file), JSON.stringify(value));
  const path = join(release.out, `${name}-${release.version}-linux-${arch}.oci.tar`);
  archive(release, path, top, "blobs", ...Object.keys(files));
}
