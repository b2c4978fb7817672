/**
 * Starts the console. See docs/operations/console.md.
 * @module
 */
import { render } from "preact";
import { enterRoot } from "./api/root.ts";
import { App } from "./shell/app.tsx";

enterRoot();
render(<App />, document.getElementById("app") as HTMLElement);
