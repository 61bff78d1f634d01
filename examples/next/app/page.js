// Lists the summaries.
import { getStore } from '../lib/store.js';

export const dynamic = 'force-dynamic';

export default async function Page() {
  const { summaries } = await getStore();
  const pairs = await summaries.list({ limit: 100 }).toArray();
  return (
    <ul>
      {pairs.map(([id, summary]) => (
        <li key={id}>{`${id}: ${summary}`}</li>
      ))}
    </ul>
  );
}
