// Tells text from other bytes.
#ifndef FLOTILLA_BASE_UTF8_H_
#define FLOTILLA_BASE_UTF8_H_

#include <string_view>

namespace flotilla {

bool IsUtf8(std::string_view bytes);

}  // namespace flotilla

#endif  // FLOTILLA_BASE_UTF8_H_
