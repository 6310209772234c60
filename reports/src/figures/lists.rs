//! Lists whose indexes are the numbers of partitions, replicas or clients.

/// The item with an index. The list grows with default items until it has it.
pub(crate) fn grown<T: Default>(list: &mut Vec<T>, index: u32) -> &mut T {
    let index = index as usize;
    if list.len() <= index {
        list.resize_with(index + 1, T::default);
    }
    &mut list[index]
}
