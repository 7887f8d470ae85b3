// An intrusive list: inserting, removing or moving an element costs a few stores, without
// allocation or search. Calls wait in such lists and leave from any position when they time out.
#ifndef FLOTILLA_CLIENT_CALLS_LINKED_LIST_H_
#define FLOTILLA_CLIENT_CALLS_LINKED_LIST_H_

namespace flotilla::client {

// An element derives from this once for each list that it can be in at the same time. `Tag` tells
// the lists apart.
template <typename Tag>
class Linked {
 public:
  Linked() = default;
  Linked(const Linked&) = delete;
  Linked& operator=(const Linked&) = delete;
  ~Linked() { Unlink(); }

  bool linked() const { return next_ != this; }
  void Unlink() {
    next_->previous_ = previous_;
    previous_->next_ = next_;
    next_ = previous_ = this;
  }

 private:
  template <typename T, typename U>
  friend class LinkedList;

  Linked* next_ = this;
  Linked* previous_ = this;
};

// The list does not own its elements and must live as long as any is linked. An element unlinks
// itself when it is destroyed.
template <typename T, typename Tag>
class LinkedList {
 public:
  LinkedList() = default;

  bool empty() const { return !head_.linked(); }
  T* front() const { return empty() ? nullptr : static_cast<T*>(head_.next_); }
  T* back() const { return empty() ? nullptr : static_cast<T*>(head_.previous_); }

  // First unlinks the element from its current list of this tag, if any.
  void PushBack(T& element) {
    Linked<Tag>& link = element;
    link.Unlink();
    link.previous_ = head_.previous_;
    link.next_ = &head_;
    head_.previous_->next_ = &link;
    head_.previous_ = &link;
  }
  // Null when empty.
  T* PopFront() {
    T* first = front();
    if (first != nullptr) static_cast<Linked<Tag>*>(first)->Unlink();
    return first;
  }
  // Moves all elements of `other` to the end of this one, in order.
  void TakeAll(LinkedList& other) {
    while (T* element = other.front()) PushBack(*element);
  }
  // The element behind `element`; null at the end.
  T* Next(const T& element) const {
    const Linked<Tag>& link = element;
    return link.next_ == &head_ ? nullptr : static_cast<T*>(link.next_);
  }

 private:
  Linked<Tag> head_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_CALLS_LINKED_LIST_H_
