import { type DeviceFacts, matchesWhere, parseTerm, splitTerms } from '../../../core/protocol/devices/selector.ts';

export interface Searched {
  id: string;
  facts: DeviceFacts;
  /** Everything that plain text is searched in, in lower case, one value to a line. */
  text: string;
}

/** Splits a search into the selector's terms and the words before them. */
export function parseSearch(query: string): { where: string[]; words: string[] } {
  const { where = [], plain = [] } = Object.groupBy(splitTerms(query), (part) => (parseTerm(part) ? 'where' : 'plain'));
  return { where, words: plain.join(' ').normalize().toLowerCase().split(/\s+/).filter(Boolean) };
}

/**
 * The devices that match the terms and contain every word. A number or a letter, as in `Store 01` or `Hall B`, occurs almost everywhere, so
 * it must follow the word before it, provided that some device has that phrase.
 */
export function searched<Device extends Searched>(devices: Device[], query: string): Device[] {
  const { where, words } = parseSearch(query);
  const tests = words.map((word, at) => {
    const phrase = `${words[at - 1]} ${word}`;
    const hasPhrase = (text: string): boolean => text.includes(phrase);
    const hasWholePhrase = (text: string): boolean =>
      hasPhrase(text) && text.split(phrase).some((rest, index) => index > 0 && !/^[\p{L}\p{N}]/u.test(rest));
    const strict = at > 0 && /^(?:\d+|.)$/u.test(word) ? [hasWholePhrase, hasPhrase] : [];
    return strict.find((test) => devices.some(({ text }) => test(text))) ?? ((text: string) => text.includes(word));
  });
  if (where.length + words.length === 0) return devices;
  return devices.filter(({ id, facts, text }) => tests.every((test) => test(text)) && matchesWhere(where, id, facts));
}
