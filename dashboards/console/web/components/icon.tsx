import type { IconNode } from 'lucide';
import { h } from 'preact';

/** A decorative Lucide icon in the size and color of the text. Import icons by name, so that only those are bundled. */
export function Icon({ of }: { of: IconNode }) {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      {of.map(([tag, attributes]) => h(tag, attributes))}
    </svg>
  );
}
