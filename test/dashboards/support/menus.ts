import type { Locator, Page } from 'playwright-core';

type Activate = (target: Locator) => Promise<void>;
const click: Activate = (target) => target.click();

/** Opens the menu of that name, and chooses one of its buttons or links. */
export async function choose(within: Page | Locator, menu: string, item: string | RegExp, activate = click) {
  const toggle = within.getByRole('button', { name: menu, exact: true });
  await activate(toggle);
  const [items, named] = [toggle.locator('+ div'), { name: item, exact: true }];
  await activate(items.getByRole('button', named).or(items.getByRole('link', named)));
}

/** Follows a link of the main navigation, through its menu if the link is in one at this width. */
export async function openPage(page: Page, name: string, activate = click): Promise<void> {
  const nav = page.getByRole('navigation', { name: 'Pages' });
  await nav.getByText(name, { exact: true }).first().waitFor({ state: 'attached' });
  const link = nav.getByRole('link', { name, exact: true });
  if (!(await link.isVisible())) await activate(nav.getByRole('button'));
  await activate(link);
}

export const openTab = (page: Page, name: 'Readings' | 'Settings' | 'Diagnostics', activate = click): Promise<void> =>
  activate(page.getByRole('navigation', { name: 'Device' }).getByRole('link', { name }));
