//! Delta debugging (Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing Input", 2002).

/// Removes items as long as the rest still fails. No single item can be removed from the result.
pub(super) fn minimize<T: Clone>(mut items: Vec<T>, mut fails: impl FnMut(&[T]) -> bool) -> Vec<T> {
    let mut size = items.len();
    while size > 0 {
        let before = items.len();
        // From the back, because removing a late fault leaves the run before it unchanged.
        let mut end = items.len();
        while end > 0 {
            let start = end.saturating_sub(size);
            let rest = [&items[..start], &items[end..]].concat();
            if fails(&rest) {
                items = rest;
            }
            end = start;
        }
        // A removal can make other items unnecessary.
        if size > 1 || items.len() == before {
            size /= 2;
        }
    }
    items
}

#[cfg(test)]
mod tests {
    use super::minimize;

    #[test]
    fn only_the_needed_items_remain() {
        for needed in [vec![], vec![7], vec![0, 49], vec![3, 4, 31]] {
            let mut runs = 0;
            let left = minimize((0..50).collect(), |items| {
                runs += 1;
                needed.iter().all(|item| items.contains(item))
            });
            assert_eq!(left, needed);
            assert!(runs < 60, "{runs} runs");
        }
    }

    #[test]
    fn removal_repeats_until_no_item_can_be_removed() {
        // Only the first item can be removed at any time.
        let left = minimize((0..10).collect(), |items: &[usize]| {
            !items.is_empty() && items.iter().copied().eq(10 - items.len()..10)
        });
        assert_eq!(left, [9]);
    }
}
