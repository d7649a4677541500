import { ChevronDown, Ellipsis, type IconNode } from 'lucide';
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Icon } from './icon.tsx';

interface MenuProps {
  label: string;
  icon?: IconNode;
  /** Shows three dots in place of the label. */
  isCompact?: boolean;
  children: ComponentChildren;
}

/**
 * A button that reveals links and buttons, which Tab then reaches (the WAI-ARIA disclosure pattern). Closing hides only those, so an item
 * can render its dialog or status beside itself.
 */
export function Menu({ label, isCompact, icon = isCompact ? Ellipsis : ChevronDown, children }: MenuProps) {
  const [isOpen, setOpen] = useState(false);
  const toggle = useRef<HTMLButtonElement>(null);
  useLayoutEffect(() => {
    if (!isOpen) return;
    const button = toggle.current!;
    const close = (event: Event): void => {
      const target = event.target as Element;
      const isChosen = event.type === 'click' && target.closest('a, button')?.parentNode === button.nextSibling;
      // A dialog that the item opens then returns the focus to the menu's button.
      if (isChosen || (event as KeyboardEvent).key === 'Escape') button.focus();
      else if (button.parentNode?.contains(target)) return;
      setOpen(false);
    };
    const aborter = new AbortController();
    for (const type of ['click', 'pointerdown', 'focusin', 'keydown'])
      addEventListener(type, close, { capture: true, signal: aborter.signal });
    return () => aborter.abort();
  }, [isOpen]);
  return (
    <div class="menu">
      <button
        ref={toggle}
        type="button"
        class="quiet"
        aria-label={isCompact ? label : undefined}
        aria-expanded={isOpen}
        onClick={() => setOpen(!isOpen)}
      >
        {!isCompact && label} <Icon of={icon} />
      </button>
      <div>{children}</div>
    </div>
  );
}
