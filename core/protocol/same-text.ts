const NON_ASCII = /\P{ASCII}/u;

/** Whether two texts are equal, ignoring whether an accented letter is composed (NFC) or decomposed (NFD). */
export function isSameText(one: string, other: string | undefined): boolean {
  return one === other || (NON_ASCII.test(one) && one.normalize() === other?.normalize());
}

/** The text as given, followed by its composed and decomposed forms where they differ. */
export function unicodeForms(text: string): string[] {
  return [...new Set([text, text.normalize('NFC'), text.normalize('NFD')])];
}

/** The key of an object, or item of a list, that a typed name stands for. An exact match wins; without any match, returns `typed`. */
export function storedName(typed: string, stored: object = {}): string {
  if (!NON_ASCII.test(typed)) return typed;
  const names: string[] = Array.isArray(stored) ? stored : Object.keys(stored);
  return names.includes(typed) ? typed : (names.find((name) => isSameText(typed, name)) ?? typed);
}
