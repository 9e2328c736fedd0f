//! Sets of nodes.

use std::fmt;

use smallvec::SmallVec;

/// A bit set of nodes, identified by their positions in a [`Universe`](crate::Universe).
///
/// The set does not allocate as long as all positions are below 256.
#[derive(Clone, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct NodeSet {
    /// One bit for each position. The last word is not 0, so that equal sets have equal words.
    words: SmallVec<u64, 4>,
}

const WORD_BITS: usize = u64::BITS as usize;

impl NodeSet {
    /// Creates an empty set.
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates an empty set with capacity for the positions `0..nodes`.
    pub fn with_room_for(nodes: usize) -> Self {
        Self {
            words: SmallVec::with_capacity(nodes.div_ceil(WORD_BITS)),
        }
    }

    /// Creates the set of the positions `0..nodes`.
    pub fn first(nodes: usize) -> Self {
        let mut words = SmallVec::with_capacity(nodes.div_ceil(WORD_BITS));
        for start in (0..nodes).step_by(WORD_BITS) {
            let bits = WORD_BITS.min(nodes - start);
            words.push(u64::MAX >> (WORD_BITS - bits));
        }
        Self { words }
    }

    /// Adds a position and returns whether it was newly inserted.
    pub fn insert(&mut self, position: usize) -> bool {
        let word = position / WORD_BITS;
        let bit = 1 << (position % WORD_BITS);
        if word >= self.words.len() {
            self.words.resize(word + 1, 0);
        }

        let before = self.words[word];
        self.words[word] |= bit;
        before & bit == 0
    }

    /// Removes a position and returns whether it was present.
    pub fn remove(&mut self, position: usize) -> bool {
        let word = position / WORD_BITS;
        let bit = 1 << (position % WORD_BITS);
        let Some(bits) = self.words.get_mut(word) else {
            return false;
        };

        let was_present = *bits & bit != 0;
        *bits &= !bit;
        self.trim();
        was_present
    }

    /// Returns whether the set contains `position`.
    pub fn contains(&self, position: usize) -> bool {
        let word = self.words.get(position / WORD_BITS);
        word.is_some_and(|word| word >> (position % WORD_BITS) & 1 == 1)
    }

    /// Returns the number of nodes in the set.
    pub fn len(&self) -> usize {
        let counts = self.words.iter().map(|word| word.count_ones());
        counts.sum::<u32>() as usize
    }

    /// Returns whether the set is empty.
    pub fn is_empty(&self) -> bool {
        self.words.is_empty()
    }

    /// Returns the size of the intersection with `other`.
    pub fn common(&self, other: &Self) -> usize {
        let pairs = self.words.iter().zip(&other.words);
        pairs.map(|(a, b)| (a & b).count_ones()).sum::<u32>() as usize
    }

    /// Returns whether every node of this set is in `other`.
    pub fn is_subset(&self, other: &Self) -> bool {
        self.words.iter().enumerate().all(|(index, word)| {
            let other_word = other.words.get(index).unwrap_or(&0);
            word & !other_word == 0
        })
    }

    /// Adds the nodes of `other`.
    pub fn extend_from(&mut self, other: &Self) {
        if self.words.len() < other.words.len() {
            self.words.resize(other.words.len(), 0);
        }
        for (word, other_word) in self.words.iter_mut().zip(&other.words) {
            *word |= other_word;
        }
    }

    /// Removes the nodes of `other`.
    pub fn subtract(&mut self, other: &Self) {
        for (word, other_word) in self.words.iter_mut().zip(&other.words) {
            *word &= !other_word;
        }
        self.trim();
    }

    /// Removes all nodes, keeping the allocated capacity.
    pub fn clear(&mut self) {
        self.words.clear();
    }

    /// Iterates over the positions in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = usize> + '_ {
        positions(self.words.iter().copied())
    }

    /// Iterates over the positions that are also in `other`.
    pub(crate) fn intersection(&self, other: &Self) -> impl Iterator<Item = usize> {
        let pairs = self.words.iter().zip(&other.words);
        positions(pairs.map(|(a, b)| a & b))
    }

    fn trim(&mut self) {
        while self.words.last() == Some(&0) {
            self.words.pop();
        }
    }
}

/// Iterates over the positions of the set bits of `words`, in ascending order.
fn positions(words: impl Iterator<Item = u64>) -> impl Iterator<Item = usize> {
    words.enumerate().flat_map(|(index, word)| {
        // Each step clears the lowest set bit.
        let rest = std::iter::successors(Some(word), |rest| Some(rest & rest.wrapping_sub(1)));
        let ones = rest.take_while(|&rest| rest != 0);
        ones.map(move |rest| index * WORD_BITS + rest.trailing_zeros() as usize)
    })
}

impl FromIterator<usize> for NodeSet {
    fn from_iter<I: IntoIterator<Item = usize>>(positions: I) -> Self {
        let mut set = Self::new();
        set.extend(positions);
        set
    }
}

impl Extend<usize> for NodeSet {
    fn extend<I: IntoIterator<Item = usize>>(&mut self, positions: I) {
        for position in positions {
            self.insert(position);
        }
    }
}

impl fmt::Debug for NodeSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn insert_and_remove_update_the_set() {
        let mut set = NodeSet::from_iter([3, 64, 1023]);
        assert!(!set.insert(64) && set.insert(5));
        assert!(set.remove(3) && !set.remove(3) && !set.remove(5000));
        assert_eq!(set.iter().collect::<Vec<_>>(), [5, 64, 1023]);
        assert!(set.contains(1023) && !set.contains(1022) && !set.contains(5000));
        assert_eq!(set.len(), 3);
    }

    #[test]
    fn equality_ignores_removed_nodes() {
        let mut set = NodeSet::from_iter([1, 900]);
        set.remove(900);
        assert_eq!(set, NodeSet::from_iter([1]));

        set.subtract(&NodeSet::first(100));
        assert!(set.is_empty());
        assert_eq!(set, NodeSet::new());
    }

    #[test]
    fn sets_of_different_lengths_are_compared_and_joined() {
        let short = NodeSet::from_iter([1, 2]);
        let long = NodeSet::from_iter([2, 200]);
        assert_eq!((short.common(&long), long.common(&short)), (1, 1));
        assert!(!short.is_subset(&long) && !long.is_subset(&short));

        let mut both = short.clone();
        both.extend_from(&long);
        assert!(short.is_subset(&both) && long.is_subset(&both));
        assert_eq!(both.len(), 3);
    }

    #[test]
    fn first_equals_the_collected_range() {
        for nodes in 0..=5 * WORD_BITS + 1 {
            assert_eq!(NodeSet::first(nodes), (0..nodes).collect());
        }
    }
}
