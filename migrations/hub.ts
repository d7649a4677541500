/* What a hub keeps about its sites in its CRDT state. A site that is offline or revoked never sends it again. */
import { editObject } from './json.ts';

/** An item of a node's state. A site of 0.5.0 or earlier stated these two facts only in its sentences. */
export function migrateSiteItem<Item>(kind: string, item: Item): Item {
  if (kind === 'alert')
    return editObject(item, (alert) => {
      alert.isAsFired ??= alert.text.endsWith('(when the alert fired)');
    });
  if (kind === 'about')
    return editObject(item, (about) => {
      about.differences ??= about.problems.filter((text: string) =>
        text.startsWith('The site and its hub have different readings'),
      );
    });
  return item;
}
