import { parseSearch } from '../../../../../core/protocol/devices/listing.ts';
import { useDebounced } from '../../hooks.ts';
import { setParams, useUrl } from '../../router.ts';

const QUERY_CHARS_MAX = 200;

/** The selector that a search stands for. Undefined if it has plain words, which a selector cannot express. */
export function whereOf(query: string): string[] | undefined {
  const { where, words } = parseSearch(query);
  return words.length === 0 ? where : undefined;
}

/** The search box and the page offset of a list of devices. Both are kept in the URL. */
export function useDeviceSearch(label = 'Search devices', placeholder = 'Search by name, location or key=value') {
  const params = useUrl().searchParams;
  const typed = (params.get('query') ?? '').slice(0, QUERY_CHARS_MAX);
  const offset = /^\d{1,9}$/.test(params.get('offset') ?? '') ? Number(params.get('offset')) : 0;
  const change = (changes: Parameters<typeof setParams>[0]): void =>
    setParams({ offset: undefined, ...changes }, { replace: true });
  const input = (
    <input
      type="search"
      aria-label={label}
      placeholder={placeholder}
      maxLength={QUERY_CHARS_MAX}
      value={typed}
      onInput={(event) => change({ query: event.currentTarget.value })}
    />
  );
  const turnTo = (to: number): void => {
    change({ offset: to || undefined });
    scrollTo(0, 0);
  };
  return { query: useDebounced(typed), offset, change, turnTo, input };
}
