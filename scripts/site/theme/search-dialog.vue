<!-- The search button and its dialog. The index is downloaded when the dialog first opens. -->
<script setup>
import { useRouter, withBase } from 'vitepress';
import { computed, nextTick, onMounted, onUnmounted, ref, shallowRef, watch } from 'vue';

const router = useRouter();
const dialog = ref();
const input = ref();
const query = ref('');
const selected = ref(0);
const search = shallowRef();
const hasFailed = ref(false);
const results = computed(() => search.value?.(query.value) ?? []);
const status = computed(() => {
  if (hasFailed.value) return 'The index could not be loaded. Close the search and open it again to retry.';
  if (search.value === undefined) return 'Loading the index…';
  if (query.value.trim() === '') return 'Ask a question, or type the name of a method, a flag or an error.';
  return results.value.length === 0 ? 'Nothing was found. Try other words.' : '';
});
watch(results, () => (selected.value = 0));

async function open() {
  if (!dialog.value.open) dialog.value.showModal();
  input.value.select();
  if (search.value !== undefined) return;
  hasFailed.value = false;
  try {
    const [{ createSearch }, response] = await Promise.all([import('../search/search.mjs'), fetch(withBase('/search.json'))]);
    search.value = createSearch(await response.json());
  } catch {
    hasFailed.value = true;
  }
}

async function move(step) {
  if (results.value.length === 0) return;
  selected.value = (selected.value + step + results.value.length) % results.value.length;
  await nextTick();
  dialog.value.querySelector('[aria-selected="true"]').scrollIntoView({ block: 'nearest' });
}

async function follow() {
  const result = results.value[selected.value];
  if (result === undefined) return;
  dialog.value.close();
  if (result.part === 'API') location.assign(withBase(result.address));
  else await router.go(withBase(result.address));
}

function onKey(event) {
  const isShortcut = event.key === 'k' ? event.ctrlKey || event.metaKey : event.key === '/' && event.target.tagName !== 'INPUT';
  if (!isShortcut) return;
  event.preventDefault();
  void open();
}
onMounted(() => addEventListener('keydown', onKey));
onUnmounted(() => removeEventListener('keydown', onKey));
</script>

<template>
  <button class="search-button" type="button" aria-keyshortcuts="/ Control+K" @click="open">
    <span class="vpi-search" /> Search <kbd aria-hidden="true">/</kbd>
  </button>
  <dialog ref="dialog" class="search-dialog" aria-label="Search" @click.self="dialog.close()">
    <form @submit.prevent="follow">
      <input
        ref="input"
        :value="query"
        role="combobox"
        aria-label="Search the site"
        aria-controls="search-results"
        :aria-expanded="results.length > 0"
        :aria-activedescendant="results.length > 0 ? `search-result-${selected}` : undefined"
        placeholder="How do I…"
        autocomplete="off"
        autocapitalize="off"
        enterkeyhint="go"
        @input="query = $event.target.value"
        @keydown.down.prevent="move(1)"
        @keydown.up.prevent="move(-1)"
      />
      <button type="button" @click="dialog.close()">Close</button>
    </form>
    <p v-if="status" role="status">{{ status }}</p>
    <div id="search-results" role="listbox" aria-label="Results">
      <a
        v-for="(result, i) in results"
        :id="`search-result-${i}`"
        :key="result.address"
        role="option"
        :aria-selected="i === selected"
        :href="withBase(result.address)"
        :target="result.part === 'API' ? '_self' : undefined"
        @click="dialog.close()"
      >
        <small>{{ result.part }}</small>
        <strong>{{ result.heading === '' ? result.title : `${result.title} › ${result.heading}` }}</strong>
        <span
          ><component :is="word.isMatch ? 'mark' : 'span'" v-for="(word, j) in result.excerpt" :key="j">{{ word.text }}</component></span
        >
      </a>
    </div>
  </dialog>
</template>

<style>
.search-button {
  display: flex;
  align-items: center;
  gap: 8px;
  height: 38px;
  margin-right: 8px;
  padding: 0 12px;
  border: 1px solid var(--vp-c-divider);
  border-radius: 8px;
  background: var(--vp-c-bg-alt);
  color: var(--vp-c-text-2);
  font-size: 14px;
}
.search-button:hover {
  border-color: var(--vp-c-brand-1);
}
.search-button kbd {
  display: none;
}
@media (min-width: 768px) {
  .search-button {
    margin-left: 24px;
  }
}
@media (min-width: 1100px) {
  .search-button {
    width: 220px;
    margin-left: 32px;
  }
  .search-button kbd {
    display: inline;
    margin-left: auto;
  }
}
.search-dialog {
  width: min(720px, 100vw - 16px);
  max-width: none;
  max-height: 84dvh;
  margin: min(8dvh, 8vw - 20px) auto auto;
  padding: 0;
  border: 1px solid var(--vp-c-divider);
  border-radius: 10px;
  background: var(--vp-c-bg);
  color: var(--vp-c-text-1);
  white-space: normal;
}
.search-dialog[open] {
  display: flex;
  flex-direction: column;
}
.search-dialog::backdrop {
  background: rgb(0 0 0 / 60%);
}
.search-dialog form {
  display: flex;
  gap: 12px;
  padding: 14px 16px;
  border-bottom: 1px solid var(--vp-c-divider);
}
.search-dialog input {
  flex: 1;
  min-width: 0;
  font-size: 17px;
}
.search-dialog p,
.search-dialog form button {
  color: var(--vp-c-text-2);
  font-size: 14px;
}
.search-dialog p {
  padding: 16px;
}
.search-dialog [role='listbox'] {
  overflow-y: auto;
  overscroll-behavior: contain;
}
.search-dialog a {
  display: block;
  padding: 10px 16px;
  border-left: 3px solid transparent;
  font-size: 14px;
  line-height: 21px;
  overflow-wrap: anywhere;
}
.search-dialog a:hover,
.search-dialog a[aria-selected='true'] {
  background: var(--vp-c-default-soft);
}
.search-dialog a[aria-selected='true'] {
  border-color: var(--vp-c-brand-1);
}
.search-dialog small {
  float: right;
  margin-left: 12px;
  color: var(--vp-c-text-2);
}
.search-dialog a > span {
  display: block;
  color: var(--vp-c-text-2);
}
.search-dialog mark {
  background: none;
  color: var(--vp-c-brand-1);
  font-weight: 600;
}
</style>
