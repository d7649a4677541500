import * as icons from 'lucide';
import type { ComponentChildren, FunctionComponent } from 'preact';
import { useErrorBoundary, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { byTone, toneOf } from './alert-tone.ts';
import { AlertsProvider, firingOf, sumOf, useAlerts } from './alerts.tsx';
import { renewal, request } from './api.ts';
import { withBase } from './base.ts';
import { Card, Empty, ErrorMessage, FormDialog, Icon, Menu, Page } from './components/index.ts';
import { count } from './format.ts';
import { startLive, stopLive, useIsDisconnected, useOverview } from './live.ts';
import { AccountPage } from './pages/account/index.tsx';
import { AlertsPage } from './pages/alerts/index.tsx';
import { ProblemText } from './pages/automations/facts.ts';
import { AutomationsPage } from './pages/automations/index.tsx';
import { BoardsPage } from './pages/boards/index.tsx';
import { useChosenSite, useHasSites, WithSite } from './pages/chosen-site/chooser.tsx';
import { SystemPage } from './pages/cluster/index.tsx';
import { ConnectPage } from './pages/connect/index.tsx';
import { DevicesPage } from './pages/devices/index.tsx';
import { EnergyPage } from './pages/energy/index.tsx';
import { ExplorePage } from './pages/explore/index.tsx';
import { HomePage } from './pages/home/index.tsx';
import { OVERVIEW_URL } from './pages/overview/index.tsx';
import { SettingsPage } from './pages/settings/index.tsx';
import { SitesPage } from './pages/sites/index.tsx';
import { startRouter, useUrl } from './router.ts';
import { loadSession, useIsScoped, useSession } from './session.ts';
import { atSite } from './site.ts';

/** The one list of pages, for routing and navigation. A path is one lower-case word; its page also handles the URLs below it. */
const PAGES: { path: string; label: string; icon: icons.IconNode; View: FunctionComponent }[] = [
  { path: '/', label: 'Home', icon: icons.House, View: HomePage },
  { path: '/sites', label: 'Sites', icon: icons.MapPin, View: SitesPage },
  { path: '/boards', label: 'Boards', icon: icons.LayoutDashboard, View: BoardsPage },
  { path: '/devices', label: 'Devices', icon: icons.Radio, View: DevicesPage },
  { path: '/alerts', label: 'Alerts', icon: icons.Bell, View: AlertsPage },
  { path: '/explore', label: 'Explore', icon: icons.ChartLine, View: ExplorePage },
  { path: '/energy', label: 'Energy', icon: icons.Zap, View: EnergyPage },
  { path: '/automations', label: 'Automations', icon: icons.Workflow, View: AutomationsPage },
  { path: '/connect', label: 'Connect', icon: icons.Plug, View: ConnectPage },
  { path: '/settings', label: 'Settings', icon: icons.Settings, View: SettingsPage },
  { path: '/cluster', label: 'System', icon: icons.Server, View: SystemPage },
  { path: '/account', label: 'Account', icon: icons.User, View: AccountPage },
];

/** The pages that cover the whole site, which a user with a scope cannot read. */
const SITE_PAGES = ['/automations', '/cluster', '/settings'];
/** The pages for occasional tasks, which share a menu. */
const MANAGE_PAGES = ['/connect', '/settings', '/cluster', '/account'];
/** The pages that can show a hub's connected site. */
const CHOOSER_PAGES = ['/', '/devices', '/explore'];

function pageOf(pathname: string): (typeof PAGES)[number] | undefined {
  const first = `/${pathname.split('/')[1]}`;
  return PAGES.find(({ path }) => path === (first === '/topics' ? '/cluster' : first));
}

export function App() {
  const { pathname, searchParams } = useUrl();
  const page = pageOf(pathname);
  // Each of Home's locations counts as a page.
  const address = `${pathname} ${pathname === '/' && searchParams.get('location')}`;
  const main = useRef<HTMLElement>(null);
  const shownPath = useRef(address);
  useLayoutEffect(() => {
    startRouter((path) => pageOf(path) !== undefined);
    loadSession();
  }, []);
  // After navigation, scrolls to the top and focuses the heading, as a document load would for keyboards and screen readers.
  useLayoutEffect(() => {
    if (shownPath.current === address) return;
    shownPath.current = address;
    scrollTo(0, 0);
    (main.current?.querySelector('h1') ?? main.current)?.focus({ preventScroll: true });
  }, [address]);
  const session = useSession();
  // Opens the event stream only once the page has rendered and chosen its devices, so that the stream need not be reopened.
  useLayoutEffect(() => session && startLive(), [session]);
  const isShown = ({ path }: { path: string }) => !SITE_PAGES.includes(path) || (session && !session.scope);
  const View = page && isShown(page) ? page.View : NotFound;
  const content =
    page && CHOOSER_PAGES.includes(page.path) ? (
      <WithSite path={page.path}>
        <View />
      </WithSite>
    ) : (
      <View />
    );
  return (
    <AlertsProvider>
      <a class="skip" href="#main">
        Skip to the content
      </a>
      <header class="top">
        <Brand />
        <Navigation pages={PAGES.filter(isShown)} current={page?.path} />
        <MeshState />
        <Logout />
      </header>
      <main id="main" ref={main} tabIndex={-1}>
        <Boundary key={page?.path}>{session && content}</Boundary>
      </main>
    </AlertsProvider>
  );
}

/** On a narrow screen it is a bar at the bottom, with the first four pages and one menu for all others. */
function Navigation({ pages, current }: { pages: typeof PAGES; current: string | undefined }) {
  const [site, hasSites] = [useChosenSite(), useHasSites()];
  const listed = pages.filter(({ path }) => hasSites || path !== '/sites');
  const link = ({ path, label, icon }: (typeof PAGES)[number]) => (
    <a
      key={path}
      href={CHOOSER_PAGES.includes(path) ? atSite(path, site) : path === '/cluster' ? OVERVIEW_URL : path}
      aria-current={path === current ? 'page' : undefined}
    >
      <Icon of={icon} />
      {label}
    </a>
  );
  return (
    <nav aria-label="Pages">
      {listed.filter(({ path }) => !MANAGE_PAGES.includes(path)).map(link)}
      <Menu label="Manage">{listed.filter(({ path }) => MANAGE_PAGES.includes(path)).map(link)}</Menu>
      <Menu label="Menu" icon={icons.Menu}>
        {listed.slice(4).map(link)}
      </Menu>
    </nav>
  );
}

function Brand() {
  return (
    <p class="brand">
      <img src="/icon.svg" alt="" width="28" height="28" />
      <b>Lattice</b> <span class="site">{useOverview()?.site}</span>
    </p>
  );
}

function MeshState() {
  const { tone, words } = useMeshState();
  const faults = useOverview()?.problems.find(({ text }) => text === words[0])?.faults;
  return (
    <p class="state" id="state" data-tone={tone} role="status" title={words.join('\n')}>
      <span class="dot" aria-hidden="true" />
      <a class="words" href={useIsScoped() ? '/' : `${OVERVIEW_URL}?attention`}>
        <ProblemText text={words[0] ?? ''} faults={faults} />
      </a>
      {words.length > 1 && <span class="others"> +{words.length - 1}</span>}
    </p>
  );
}

function useMeshState(): { tone: string; words: string[] } {
  const overview = useOverview();
  const { data, error } = useAlerts();
  const firing = firingOf(data).filter(({ isSilenced }) => !isSilenced);
  const isDisconnected = useIsDisconnected();
  if (isDisconnected) return { tone: 'wait', words: ['Connection to the console lost, reconnecting'] };
  if (overview === undefined) return { tone: 'wait', words: ['Loading the mesh'] };
  if (firing.length === 0) {
    const isUnknown = overview.tone === 'ok' && overview.gateways.length > 0 && (error ?? !data);
    if (!isUnknown) return overview;
    return error
      ? { tone: 'warn', words: ['Cannot check the alerts'] }
      : { tone: 'wait', words: ['Checking the alerts'] };
  }
  const alerts = `${count(sumOf(firing))} ${sumOf(firing) === 1 ? 'alert' : 'alerts'} firing`;
  const tone = overview.tone === 'bad' || toneOf(firing) === 'idle' ? overview.tone : toneOf(firing);
  const all = [{ tone: toneOf(firing), text: alerts }, ...overview.problems];
  return { tone, words: all.sort(byTone).map(({ text }) => text) };
}

const LOGOUT_TIMEOUT_MS = 5_000;

function Logout() {
  const session = useSession();
  const [hasFailed, setHasFailed] = useState(false);
  /** Only the server can end the session, and a script cannot delete its cookie. */
  const logOut = async (): Promise<void> => {
    const resumeLive = stopLive();
    renewal.isPending = true;
    await request('/logout', { method: 'POST', signal: AbortSignal.timeout(LOGOUT_TIMEOUT_MS) }).catch((error) => {
      // The session had ended already.
      if (error.status === 401) return;
      renewal.isPending = false;
      resumeLive();
      throw error;
    });
    location.assign(withBase('/login'));
  };
  return (
    <>
      <button
        class="quiet logout"
        type="button"
        title={session && `${session.username} (${session.role})`}
        onClick={() => logOut().catch(() => setHasFailed(true))}
      >
        Log out
      </button>
      {hasFailed && (
        <FormDialog
          title="You are still logged in"
          submitLabel="Try again"
          onSubmit={logOut}
          onClose={() => setHasFailed(false)}
        >
          <p>
            The site did not respond, so your session has not ended. If you must leave this device now, delete this
            site's cookies in the browser's settings.
          </p>
        </FormDialog>
      )}
    </>
  );
}

/** An error boundary, so that an exception in one page leaves the navigation working. */
function Boundary({ children }: { children: ComponentChildren }) {
  const [error] = useErrorBoundary(reportError);
  if (error === undefined) return children;
  return (
    <Page title="This page failed">
      <ErrorMessage error={error} />
    </Page>
  );
}

function NotFound() {
  return (
    <Page title="Page not found">
      <Card>
        <Empty title="There is no page at this address.">
          <a href="/">Go to the home page</a>
        </Empty>
      </Card>
    </Page>
  );
}
