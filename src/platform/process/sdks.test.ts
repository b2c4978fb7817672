// Goal: an SDK that is missing or too old is refused with the command that installs a good one.
import { expect, onTestFinished, test } from "vitest";
import { loadSdk, sdkVersions } from "./sdks.ts";

const load = async () => "loaded";
const code = "KEK_DRIVER_MISSING";

test("sdks: versions are compared as numbers", async () => {
  for (const version of ["3.699.0", "3.1000.0", "4.0.0", null])
    expect(await loadSdk("@aws-sdk/client-kms", code, load, version)).toBe("loaded");
  for (const version of ["3.698.9", "3.70.0", "2.1000.0"])
    await expect(loadSdk("@aws-sdk/client-kms", code, load, version)).rejects.toThrow(
      `version ${version} is older than 3.699.0: npm install`,
    );
});

test("sdks: the version of each installed SDK is found", async () => {
  for (const [name, versions] of Object.entries(sdkVersions)) {
    const { oldest, tested } = versions;
    onTestFinished(() => void Object.assign(versions, { oldest }));
    Object.assign(versions, { oldest: "99.0.0" });
    await expect(loadSdk(name as keyof typeof sdkVersions, code, load)).rejects.toThrow(
      `version ${tested} is older`,
    );
  }
});

test("sdks: a missing SDK has the caller's error code", async () => {
  const absent = "@strongroom/absent";
  await expect(loadSdk("@azure/identity", code, () => import(absent))).rejects.toMatchObject({
    code,
    message: expect.stringContaining("npm install --save-exact @azure/identity@"),
  });
});
