/**
 * Draws a Mermaid diagram in the current theme. The library is large, so it is served prebuilt, and
 * only pages with a diagram load it.
 * @module
 */
import type { Mermaid } from "mermaid";
import libraryUrl from "mermaid/dist/mermaid.min.js?url";
import { useData } from "vitepress";
import { defineComponent, h, onMounted, ref, watch } from "vue";

let library: Promise<Mermaid> | undefined;
let drawn = 0;

function loadLibrary(): Promise<Mermaid> {
  library ??= new Promise((resolve, reject) => {
    const onload = (): void => resolve(Reflect.get(window, "mermaid"));
    const script = document.createElement("script");
    document.head.append(Object.assign(script, { src: libraryUrl, onload, onerror: reject }));
  });
  return library;
}

export const Diagram = defineComponent({
  props: { source: { type: String, required: true } },
  setup(props) {
    const { isDark } = useData();
    const svg = ref("");
    const draw = async (): Promise<void> => {
      const mermaid = await loadLibrary();
      mermaid.initialize({ startOnLoad: false, theme: isDark.value ? "dark" : "neutral" });
      svg.value = (await mermaid.render(`diagram-${drawn++}`, props.source)).svg;
    };
    onMounted(draw);
    watch(isDark, draw);
    return () => h("figure", { class: "diagram", innerHTML: svg.value });
  },
});
