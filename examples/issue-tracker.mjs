// An issue tracker with unique e-mail addresses, sorted pages, labels, and a feed of changes that starts where a page ended.
//
// Run it with `node examples/issue-tracker.mjs`.
import { IndexError, indexed, json, open, tuple } from 'distrokv';

// To share the tracker between several processes, replace `open` with `connect('10.0.0.1:2379')`.
const kv = await open('./issues.distrokv');
const users = indexed(kv.space('users/', json()), {
  version: 1,
  indexes: { email: { key: (user) => user.email.toLowerCase(), unique: true } },
});
const issues = indexed(kv.space('issues/', json(), tuple()), {
  version: 1,
  indexes: {
    status: { key: (issue) => [issue.status, issue.priority] },
    assignee: { key: (issue) => issue.assignee }, // An issue without one has no entry.
    label: { keys: (issue) => issue.labels },
  },
});
await Promise.all([users.migrate(), issues.migrate()]);
await Promise.all([users.clear({}), issues.clear({})]); // Each run starts afresh.

async function register(name, email) {
  try {
    await users.set(name, { email }, { ifAbsent: true });
  } catch (error) {
    if (!(error instanceof IndexError && error.kind === 'duplicate')) throw error;
    console.log(`${name} cannot register: the ${error.index} is taken`);
  }
}

function report(title, priority, labels) {
  return issues.transaction(async (tx) => {
    const [newest] = await tx.list({ reverse: true, limit: 1 });
    const [last] = newest?.[0] ?? [0];
    tx.set([last + 1], { title, priority, labels, status: 'open' });
  });
}

async function assign(number, email) {
  const [assignee] = (await users.by.email.find(email)) ?? [];
  await issues.update([number], (issue) => ({ ...issue, assignee }));
}

const openIssues = (cursor) => issues.by.status.list({ prefix: ['open'], reverse: true, limit: 2 }).page(cursor);
const show = (heading, pairs) => console.log(`${heading}: ${pairs.map(([[number], { title }]) => `#${number} ${title}`).join(', ')}`);

await register('ada', 'ada@example.com');
await register('eve', 'Ada@example.com');
await report('Typo', 1, ['docs']);
await report('Crash', 3, ['bug', 'storage']);
await report('Slow start', 2, ['bug']);
await assign(2, 'ada@example.com');

const first = await openIssues();
show('Most urgent', first.items);
show('Next page', (await openIssues(first.cursor)).items); // A web application would put the cursor in a link.
show('Bugs', await issues.by.label.list({ key: 'bug' }).toArray());
show('For ada', await issues.by.assignee.list({ key: 'ada' }).toArray());

await issues.update([2], (issue) => ({ ...issue, status: 'closed' }));
for await (const { value } of issues.watch({ from: first.revision + 1 })) {
  console.log(`Since the first page: ${value.title} is ${value.status}`);
  break;
}
await kv.close();
