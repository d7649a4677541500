import { Tabs } from '../../components/index.ts';
import { useUrl } from '../../router.ts';

const TABS = { '': 'Readings', settings: 'Settings', diagnostics: 'Diagnostics' } as const;

/** The tab that the last part of a device's path names. */
export const tabOf = (part = '') => TABS[Object.hasOwn(TABS, part) ? (part as keyof typeof TABS) : ''];

/** The links keep the query, which has the site and the charts' range. */
export function DeviceTabs({ name, current, without }: { name: string; current: string; without?: 'Settings' }) {
  const { search } = useUrl();
  const tabs = Object.entries(TABS).flatMap(([part, label]) =>
    label === without ? [] : { label, path: `/devices/${name}${part && `/${part}`}${search}` },
  );
  return <Tabs label="Device" tabs={tabs} isCurrent={({ label }) => label === current} />;
}
