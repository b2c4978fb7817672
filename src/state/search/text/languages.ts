/**
 * The values of LANGUAGE, and their Snowball stemmers (https://snowballstem.org). The names belong
 * to the feature level, because FT.CREATE validates them. The stems are never stored.
 * @module
 */
import { isUtf8 } from "node:buffer";
import { stemmer as arabic } from "@orama/stemmers/arabic";
import { stemmer as armenian } from "@orama/stemmers/armenian";
import { stemmer as danish } from "@orama/stemmers/danish";
import { stemmer as dutch } from "@orama/stemmers/dutch";
import { stemmer as finnish } from "@orama/stemmers/finnish";
import { stemmer as french } from "@orama/stemmers/french";
import { stemmer as german } from "@orama/stemmers/german";
import { stemmer as greek } from "@orama/stemmers/greek";
import { stemmer as hungarian } from "@orama/stemmers/hungarian";
import { stemmer as hindi } from "@orama/stemmers/indian";
import { stemmer as indonesian } from "@orama/stemmers/indonesian";
import { stemmer as irish } from "@orama/stemmers/irish";
import { stemmer as italian } from "@orama/stemmers/italian";
import { stemmer as lithuanian } from "@orama/stemmers/lithuanian";
import { stemmer as nepali } from "@orama/stemmers/nepali";
import { stemmer as norwegian } from "@orama/stemmers/norwegian";
import { stemmer as portuguese } from "@orama/stemmers/portuguese";
import { stemmer as romanian } from "@orama/stemmers/romanian";
import { stemmer as russian } from "@orama/stemmers/russian";
import { stemmer as serbian } from "@orama/stemmers/serbian";
import { stemmer as spanish } from "@orama/stemmers/spanish";
import { stemmer as swedish } from "@orama/stemmers/swedish";
import { stemmer as tamil } from "@orama/stemmers/tamil";
import { stemmer as turkish } from "@orama/stemmers/turkish";
import { stem as english } from "porter2";

/**
 * Case folding cannot know that "I" stands for "ı" in Turkish, so stems must not depend on the dot.
 * But the stemmer removes only suffixes whose vowels harmonize with the word. Each "i" or "ı"
 * therefore follows the next other vowel, or else the last one. The suffix "ki" never varies.
 */
function withVowelHarmony(word: string): string {
  const letters = [...word];
  let vowel = letters.findLast((letter) => "aoueöü".includes(letter)) ?? "e";
  for (let at = letters.length - 1; at >= 0; at--) {
    if ("aoueöü".includes(letters[at])) vowel = letters[at];
    else if ("iı".includes(letters[at])) letters[at] = "aou".includes(vowel) ? "ı" : "i";
  }
  return letters.join("").replace(/(?<=..(?:[dt]a|[ıu]n))kı/, "ki");
}

const stemmers = {
  arabic,
  armenian,
  chinese: null,
  danish,
  dutch,
  english,
  finnish,
  french,
  german,
  greek,
  hindi,
  hungarian,
  indonesian,
  irish,
  italian,
  lithuanian,
  nepali,
  norwegian,
  portuguese,
  romanian,
  russian,
  serbian,
  spanish,
  swedish,
  tamil,
  turkish: (word: string): string => turkish(withVowelHarmony(word)).replaceAll("ı", "i"),
};

export type Language = keyof typeof stemmers;
export const languages = Object.keys(stemmers) as readonly Language[];
export const defaultLanguage: Language = "english";

const englishWord = /^[a-z]{3,64}$/;
const stemmedBytesMax = 128;

export function languageNamed(name: string): Language | undefined {
  return languages.find((each) => each.length === name.length && each === name.toLowerCase());
}

/** The cost of `stemOf`. English is so fast that the cost of handling a term includes it. */
export function stemUnits({ length }: string, language: Language | null): number {
  if (language === null || language === "english" || stemmers[language] === null) return 0;
  return length > stemmedBytesMax ? 0 : 400 + 40 * length;
}

/** The stem of a folded term. A term that is not a word, such as binary data, is its own stem. */
export function stemOf(term: string, language: Language): string {
  if (language === "english") return englishWord.test(term) ? english(term) : term;
  const stemmer = stemmers[language];
  if (stemmer === null || term.length > stemmedBytesMax) return term;
  const bytes = Buffer.from(term, "latin1");
  if (!isUtf8(bytes)) return term;
  return Buffer.from(stemmer(bytes.toString())).toString("latin1") || term;
}
